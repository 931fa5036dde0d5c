package archive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/wait"
)

// A new group, whether it was bootstrapped or has re-formed, watches the claim of its predecessor until
// forming.Decide lets it start, and then takes the next generation.

// predecessor is the group that has used the folder last, as one look has shown it.
type predecessor struct {
	catalog
	owner    owner
	claim    claim // zero if there is none
	evidence forming.Claim
}

// vigil is what a node remembers about a claim from one look to the next.
type vigil struct {
	owner   owner
	written time.Time // claim.Time, which only tells one write from another
	looked  time.Time
	silent  time.Duration
}

// see records a look at the claim of o, and reports whether the same owner has rewritten it since the last.
func (v *vigil) see(o owner, c claim) (changed bool) {
	if v.owner != o || !v.written.Equal(c.Time) {
		changed, *v = v.owner == o, vigil{owner: o, written: c.Time}
	} else {
		// While the store hangs, the other group cannot write either, so that time counts only in part.
		v.silent += min(time.Since(v.looked), forming.Heartbeat)
	}
	v.looked = time.Now()
	return changed
}

// lookAtPredecessor reads the latest claim that is not of the group skip, and asks the members that it names.
func (a *Archiver) lookAtPredecessor(ctx context.Context, skip forming.Group) (p predecessor, err error) {
	if p.catalog, err = a.folder.list(ctx); err != nil {
		return p, err
	}
	p.evidence.Generation = p.generation()
	for _, f := range p.claims {
		c, err := a.readClaim(ctx, f.owner)
		if err != nil {
			return p, err
		}
		p.evidence.Group = c.group(f.owner)
		if p.evidence.Group != skip {
			p.owner, p.claim = f.owner, c
			return p, a.watchPredecessor(ctx, f.owner, &p)
		}
	}
	p.evidence.Group = forming.Group{}
	return p, nil
}

// watchPredecessor adds to p how long its group has shown no sign of life.
func (a *Archiver) watchPredecessor(ctx context.Context, o owner, p *predecessor) error {
	if !a.cfg.AllowOtherSecret && !anyMatches(a.cfg.Secrets(), o, p.claim.Secret) {
		return fmt.Errorf("the backups in %s are of a cluster with another secret: check the secret, and give each cluster its own Cluster name or store; "+
			"to restore them anyway, set Backups.AllowOtherSecret (--backup-allow-other-secret)", a.folder.path(""))
	}
	if p.claim.Stopped {
		return nil
	}

	const advice = "check Join and the network if this node should be part of it; otherwise give each cluster its own Cluster name or store"
	e := &p.evidence
	e.Held, e.Lease, e.Strict = true, p.claim.Lease, p.claim.Strict
	members := a.cfg.Replica.Ask(ctx, p.claim.Members)

	a.update(func(s *state) {
		if s.predecessor.see(o, p.claim) {
			e.Running = fmt.Sprintf("a running cluster with the leader %s writes its backups to %s: %s",
				display.Quote(p.claim.Leader), a.folder.path(""), advice)
		}
		for _, m := range members {
			if m.Group != e.Group || !m.HasState {
				continue
			}
			s.predecessor.silent = min(s.predecessor.silent, m.Leaderless)
			if m.Serves() && e.Running == "" {
				e.Running = fmt.Sprintf("a running cluster with the member %s writes its backups to %s: %s", display.Quote(m.Name), a.folder.path(""), advice)
			}
		}
		e.Silent = s.predecessor.silent
	})
	return nil
}

// awaitPredecessor returns the group that has used the folder before own, once forming.Decide lets own start.
func (a *Archiver) awaitPredecessor(ctx context.Context, own forming.Group) (predecessor, error) {
	for told := false; ; told = true {
		p, err := a.lookAtPredecessor(ctx, own)
		if err != nil {
			return p, err
		}
		_, lease := a.cfg.Replica.Members()
		_, err = forming.Decide(forming.Evidence{Claim: &p.evidence, Lease: lease})
		delay, waits := errors.AsType[*forming.Wait](err)
		if err == nil {
			return p, a.relist(ctx, &p)
		} else if !waits {
			return p, err
		}
		if !told && a.known().err == nil {
			a.cfg.Replica.Explain("checking that the previous cluster has stopped")
			a.cfg.Logger.Info("backups: the previous cluster left no final backup; checking that it has stopped", "wait", delay.Left.Round(time.Second))
		}
		if !wait.Sleep(ctx, min(poll, delay.Left)) {
			return p, ctx.Err()
		}
	}
}

// relist brings the catalog of p up to date, because its claim may name a backup that is newer than the list.
func (a *Archiver) relist(ctx context.Context, p *predecessor) (err error) {
	if p.claim.Time.IsZero() {
		return nil
	}
	if p.catalog, err = a.folder.list(ctx); err == nil && p.generation() > p.evidence.Generation {
		return errRace
	}
	return err
}

var errRace = errors.New("another cluster of the same name has written to the backup store during the restore")

// takeOver claims a generation above all in before for a group, and returns the lineage with that generation.
// Each group writes its claim before it looks for those of others, so of two that start together at most one
// succeeds; with conditional writes, only one gets that far. The claim must be listed and read back: a store
// that shows nothing may only seem to be empty.
func (a *Archiver) takeOver(ctx context.Context, before predecessor, g forming.Group, l forming.Lineage, c claim) (forming.Lineage, error) {
	generation, err := a.reserve(ctx, before.catalog, g, max(l.Generation, before.generation()+1, before.lastMarked()+1))
	if err == nil && g.Epoch != 0 {
		err = a.mark(ctx, g, generation)
	}
	if err != nil {
		return l, err
	}

	l.Generation, l.Claimed = generation, true
	own := owner{generation: l.Generation, cluster: g.Cluster}
	if err := a.writeClaim(ctx, own, c.describing(g, l)); err != nil {
		return l, err
	}

	after, err := a.folder.list(ctx)
	if err != nil {
		return l, err
	}
	if !after.claimedBy(own) {
		return l, errors.Join(fmt.Errorf("the backup store does not list %s, which was just written, "+
			"so it may hide backups too: check its address, and any proxy in front of it",
			a.folder.path(own.claimName())), a.folder.delete(ctx, own.claimName()))
	}

	switch stored, err := a.readClaim(ctx, own); {
	case err != nil:
		return l, err
	case stored.group(own) != g:
		return l, errRace
	}

	if _, other := after.latest(g.Cluster); other.generation >= own.generation || after.generation() > own.generation ||
		after.claimedSince(before.catalog, own) || after.newest().name != before.newest().name {
		return l, errors.Join(errRace, a.folder.delete(ctx, own.claimName()))
	}
	if err := a.stillSilent(ctx, before); err != nil {
		return l, errors.Join(err, a.folder.delete(ctx, own.claimName()))
	}

	a.update(func(s *state) { s.owner, s.reserved = own, c.numbers() })
	return l, nil
}
