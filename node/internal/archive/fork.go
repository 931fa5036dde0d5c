package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/forming"
)

// maxForkClaims limits the claims that a restore reads. A running group prunes those of earlier generations,
// so normally there is only one.
const maxForkClaims = 8

// checkUnforked fails if another group of the same or an earlier generation has saved a backup after the end of the
// one that would be restored, as when a store is copied over a trial restore. It compares ages, because the
// wall clocks of two clusters may differ.
//
// A late claim alone is no fork, because a group that regains its store may write one before it sees its
// successor. outlived is the name of such a claim, or "".
func (a *Archiver) checkUnforked(ctx context.Context, p predecessor) (outlived string, err error) {
	end := p.claim.Age + forming.ClaimSilence
	for _, f := range p.claims[:min(len(p.claims), maxForkClaims)] {
		if f.generation > p.newest().generation || f.owner == p.newest().owner {
			continue
		}
		c, err := a.readClaim(ctx, f.owner)
		if err != nil && !errors.Is(err, errDamagedClaim) {
			return "", err
		}
		if c.Age <= end {
			continue
		}
		outlived = f.name
		savedLater := func(b file) bool { return b.owner == f.owner && c.Age-c.Time.Sub(b.taken) > end }
		if c.Origin == p.claim.Origin && slices.ContainsFunc(p.backups, savedLater) {
			return "", fmt.Errorf("the history in the backup store has forked, because %s ran on after %s: move the files of the one that you do not want away",
				a.folder.path(f.String()), a.folder.path(p.newest().String()))
		}
	}
	return outlived, nil
}
