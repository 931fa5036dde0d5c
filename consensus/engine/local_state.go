package engine

import (
	"context"
	"errors"
	"io"
	"iter"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/client"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/seam/localstate"
	"github.com/clatter-go/clatter/internal/wait"
)

var errNoReplica = errors.New("this node is neither a voter nor a standby")

// LocalState is for package node, which makes backups of it.
func (e *Engine) LocalState() localstate.Replica { return localState{e} }

type localState struct{ e *Engine }

func (s localState) Changed() <-chan struct{}    { return s.e.changed() }
func (s localState) Explain(reason string)       { s.e.seedDelay.Store(&reason) }
func (s localState) Standing() forming.Standing  { return s.e.standing() }
func (s localState) Superseded() context.Context { return s.e.rivalry.superseded }

func (s localState) UseStore(store localstate.Store) {
	s.e.backupStore.Store(&store)
	if s.e.cfg.Expect > 0 && !s.e.cfg.NonVoter {
		s.e.background(func() { s.e.watchFinalClaim(store) })
	}
}

// watchFinalClaim tells the bootstrap whether the last cluster of the store has ended, until this node has a cluster.
func (e *Engine) watchFinalClaim(store localstate.Store) {
	for wait.Sleep(e.ctx, forming.Heartbeat) && e.founder.Genesis() == nil {
		ctx, cancel := context.WithTimeout(e.ctx, forming.Heartbeat)
		c, err := store.LastClaim(ctx)
		cancel()
		e.founder.Ended.Store(err == nil && c.Group.Cluster != 0 && !c.Held)
	}
}

func (s localState) LeftBehind() bool { return s.e.leftBehind() != nil }

func (s localState) Inherit(g forming.Group, l forming.Lineage) {
	if s.e.group() == g {
		s.e.lineage.merge(g, l)
	}
}

func (s localState) Obey(v forming.Verdict, own forming.Group, rival forming.Standing) {
	if at := s.e.rivalry.confirmed.Load(); v == forming.Stay && at != nil && time.Since(*at) <= forming.ClaimSilence {
		s.e.rivalry.confirmed.Store(new(time.Now())) // a copy of the store that keeps answering raises no doubt
	}
	s.e.obey(v, own, rival, "the backup store")
}

func (s localState) Confirm(own forming.Group) {
	s.e.rivalry.confirmed.Store(new(time.Now()))
	if v := s.e.replica(); v != nil && s.e.group() == own {
		v.Pause(nil)
	}
}

// held returns the replica of a member, or the one that a leaving node keeps after its removal.
func (s localState) held() *voter.Voter {
	if s.e.departure.active() {
		return s.e.replica()
	}
	return s.e.member()
}

func (s localState) Position() localstate.Position {
	if v := s.held(); v != nil {
		p := v.Position()
		p.Removed = !v.IsMember()
		return p
	}
	return localstate.Position{}
}

func (s localState) Occupancy() *machine.Occupancy {
	if v := s.held(); v != nil {
		return v.Occupancy()
	}
	return nil
}

func (s localState) Copy(ctx context.Context, to func(uint64, command.Rev, int64) (io.Writer, error)) error {
	if v := s.held(); v != nil {
		return v.CopyApplied(ctx, to)
	}
	return errNoReplica
}

func (s localState) Fetch(ctx context.Context, node string, to func(uint64, command.Rev, int64) (io.Writer, error)) error {
	wait.Await(ctx, 5*protocol.RequestTimeout, s.e.founder.Done(), nil) // a node that has just started
	return client.CopyStale(ctx, s.e.client, node, func() error { return s.Copy(ctx, to) }, to)
}

func (s localState) SeedVersion(ctx context.Context, backupVersion int) int {
	if v := s.e.replica(); v != nil {
		return v.SeedVersion(ctx, backupVersion)
	}
	return backupVersion
}

func (s localState) SeedPieces(ctx context.Context, version int, pieces iter.Seq[*command.Restore]) error {
	if v := s.e.replica(); v != nil {
		return v.Seed(ctx, version, pieces)
	}
	return errNoReplica
}

func (s localState) Seal() (sealed, complete bool) {
	v := s.e.member()
	// A voter with a directory may leave with its vote. The cluster does not end with it if a quorum stays.
	if v == nil || !v.Votes() || (s.e.cfg.Dir != "" && s.e.departure.quorumStays.Load()) {
		return false, false
	}
	complete = v.Leader() != nil && ((v.SoleVoter() && !v.Joint()) || s.e.Departed())
	v.Seal()
	return true, complete
}
