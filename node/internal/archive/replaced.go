package archive

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/backupfile"
)

// A restore into a running cluster may be a mistake, and later backups lack the state that it has replaced.
// The last backup before it therefore stays for keepReplaced, for at most maxReplaced restores.
const (
	keepReplaced = 7 * 24 * time.Hour
	maxReplaced  = 5
)

// headBytes is enough of a backup to decrypt and decompress its first line and the header of its state.
const headBytes = 3 * chunkBytes

// replacedStates returns the names of the backups that stay because of a restore, which shows as a change
// of era between two backups of one owner. backups has the newest first. The owner's newest backup
// stays too, because the change could not be seen without it. It reads only what decides about the
// expired backups in old.
func (a *Archiver) replacedStates(ctx context.Context, backups, old []file) map[string]bool {
	expires := map[string]bool{}
	for _, f := range old {
		expires[f.name] = true
	}

	maps.DeleteFunc(a.eras, func(name string, _ knownEra) bool {
		return !slices.ContainsFunc(backups, func(f file) bool { return f.name == name })
	})

	spared, ownersNewest := map[string]bool{}, backups[0]
	for i, restores := 1, 0; i < len(backups) && restores < maxReplaced; i++ {
		f, next := backups[i], backups[i-1]
		if f.owner != next.owner {
			ownersNewest = f
			continue
		}
		if backups[0].taken.Sub(f.taken) >= keepReplaced || (!expires[f.name] && !expires[ownersNewest.name]) {
			continue
		}

		before, errBefore := a.eraOf(ctx, f)
		after, errAfter := a.eraOf(ctx, next)
		switch err := errors.Join(errBefore, errAfter); {
		case err != nil:
			if ctx.Err() == nil && a.failureLog.Allow("unread", logEvery) {
				a.cfg.Logger.Warn("backups: an older backup cannot be read, and is kept for now", "err", display.Error(err))
			}
		case !before.readable || !after.readable || before == after:
			continue
		default:
			restores++
		}
		spared[f.name], spared[ownersNewest.name] = true, true
	}

	return spared
}

// knownEra is the era of a backup.
type knownEra struct {
	command.Era
	readable bool // false if the backup is damaged, or needs another key
}

func (a *Archiver) eraOf(ctx context.Context, f file) (knownEra, error) {
	if era, ok := a.eras[f.name]; ok {
		return era, nil
	}
	var start backupfile.Blocks
	if err := a.folder.read(ctx, f.name, headBytes, &start); err != nil {
		return knownEra{}, err
	}

	var era command.Era
	plain, err := Decrypt(start.Drain(), a.cfg.Keys)
	if err == nil {
		era, err = backupfile.ReadEra(plain)
	}
	a.eras[f.name] = knownEra{era, err == nil}
	return a.eras[f.name], nil
}
