package consensus

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/wire"
	"github.com/clatter-go/clatter/transport"
)

// age is how old the state of this replica can be at most: everything that was committed
// before its last confirmed read round began is applied here (protocol 32). Contact with a
// leader would say nothing: that may be deposed, and what it sends may be late.
func (v *voter) age() time.Duration {
	began := v.fresh.Load()
	if began == nil {
		return AnyAge
	}
	// The monotonic clock may stand while the machine is suspended, and the wall clock may be
	// set. The longer of the two errs on the safe side.
	now := time.Now()
	return max(now.Sub(*began), now.Round(0).Sub(began.Round(0)))
}

// glance answers out of the state as it stands here, if that is new enough, without a word
// to anybody. Else it makes a linearizable read, if this replica can make one.
func (v *voter) glance(ctx context.Context, q *machine.Query, s Staleness) (sight, error) {
	// The age first: the state only gets newer after it.
	now := sight{age: v.age()}
	v.mu.RLock()
	now.rev = v.machine.Rev()
	if now.old = now.age > s.MaxAge || now.rev < s.AtLeast; !now.old {
		now.result = v.machine.Query(q)
	}
	v.mu.RUnlock()
	if !now.old {
		return now, nil
	}
	current := make(chan sight, 1)
	err := v.look(ctx, func(m *machine.Machine) { current <- sight{rev: m.Rev(), result: m.Query(q)} })
	if err == nil {
		now = <-current
	}
	if errors.Is(err, errStopped) {
		err = nil // out of touch: what is known is an answer, too
	}
	return now, err
}

// answerGlance is asked by nodes without a replica. A standby answers as well as a voter, but none
// that has not seen its own seat yet: it may lack nearly all of the log.
func (srv *server) answerGlance(ctx context.Context, _ transport.Peer, req []byte) ([]byte, error) {
	p := parser{b: req}
	s, q, err := p.glance(srv.host.Hash())
	if err != nil {
		return nil, err
	}
	v := srv.host.Replica()
	if v == nil || !v.isMember() {
		return nil, errStopped
	}
	seen, err := v.glance(ctx, q, s)
	if err != nil {
		return nil, err
	}
	return appendSight(nil, seen), nil
}

// copy reads the log's end and then encodes beside the readers, whom a look at the machine
// for so long would hold up.
func (v *voter) copy(ctx context.Context) (*Copy, error) {
	if err := v.look(ctx, func(*machine.Machine) {}); err != nil {
		return nil, err
	}
	v.mu.RLock()
	defer v.mu.RUnlock()
	return &Copy{Index: v.machine.Applied(), Rev: v.machine.Rev(), State: v.machine.Encode()}, nil
}

// give sends a copy to a node that asks for one. One at a time does: each takes as much
// memory as the state.
func (v *voter) give(ctx context.Context, st *transport.Stream) error {
	select {
	case v.copying <- struct{}{}:
		defer func() { <-v.copying }()
	case <-ctx.Done():
		return ctx.Err()
	case <-v.ctx.Done():
		return errStopped
	}
	made, err := v.copy(ctx)
	if err != nil {
		return err
	}
	_ = st.SetWriteDeadline(time.Now().Add(carrySilence))
	if err := st.WriteFrames(wire.AppendFrame(nil, frameCopied, appendCopied(nil, made, uint64(len(made.State))))); err != nil {
		return err
	}
	pace := newPacer(time.Now())
	for data := range slices.Chunk(made.State, carryChunk) {
		if err := pace.wait(ctx, st, len(data)); err != nil {
			return err
		}
		_ = st.SetWriteDeadline(time.Now().Add(carrySilence))
		if err := st.WriteFrames(wire.AppendFrame(nil, framePart, data)); err != nil {
			return err
		}
	}
	part(st, nil)
	return nil
}
