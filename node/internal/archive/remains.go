package archive

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/seam/localstate"
)

// lossStore is the localstate.Store of an Archiver.
type lossStore struct{ a *Archiver }

func (s lossStore) LastClaim(ctx context.Context) (forming.Claim, error) {
	p, err := s.a.lookAtPredecessor(ctx, forming.Group{})
	if newest := p.newest(); newest.cluster == s.a.cfg.Replica.Standing().Group.Cluster {
		p.evidence.Index = newest.index
	}
	return p.evidence, err
}

func (s lossStore) Continue(ctx context.Context, r localstate.Continuation, fromStore bool) (localstate.Continuation, error) {
	a := s.a
	p, err := a.lookAtPredecessor(ctx, forming.Group{})
	if err == nil {
		_, err = forming.Decide(forming.Evidence{Claim: &p.evidence})
	}
	if err != nil || (r.State == nil && !fromStore) { // a group without a state restores one as a new cluster does
		return r, err
	}

	if own, other := p.latest(r.Group.Cluster); other.generation > 0 && other.generation >= own.generation {
		if r.State == nil { // it continues the other cluster, as a new one would
			return r, nil
		}
		return r, fmt.Errorf("%w (%s)", errConflict, a.folder.path(other.String()))
	}

	if fromStore {
		m, f, err := a.loadNewest(ctx, p.catalog, p.claim)
		if err != nil {
			return r, err
		}
		if f.cluster == r.Group.Cluster && f.index > r.Index {
			r.State = func(context.Context) (*machine.Machine, error) { return m, nil }
			r.Source, r.Current, r.Numbers = a.folder.path(f.name), f.taken, m.Numbers()
		}
		r.Index = max(r.Index, p.newest().index)
	}
	if r.State == nil {
		return r, nil
	}

	if p.claim.Incarnation > r.Numbers.Era.Incarnation {
		r.Numbers = p.claim.numbers()
	}
	r.Lineage.Origin, r.Lineage.Age = cmp.Or(p.claim.Origin, r.Lineage.Origin, r.Group.Cluster), max(r.Lineage.Age, p.claim.Age)

	next := claim{Backup: p.claim.Backup}.withNumbers(r.Numbers.Next(time.Now().UnixNano()))
	r.Lineage, err = a.takeOver(ctx, p, r.Group, r.Lineage, next)
	return r, err
}

func (s lossStore) Abandon(ctx context.Context, r localstate.Continuation) error {
	if !r.Lineage.Claimed {
		return nil
	}
	return s.a.folder.delete(ctx, owner{generation: r.Lineage.Generation, cluster: r.Group.Cluster}.claimName())
}
