package session

import (
	"context"
	"errors"
	"slices"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
)

// The cluster stores each answer until a later command of the session acknowledges it. A session that
// has become idle sends a command for that alone, or its last answers would use up answer_bytes.
const (
	answerOverhead     = 96      // about what the cluster counts for an answer beside its body
	worthAcknowledging = 4 << 10 // bytes of answers that justify a command
)

// acknowledgeIfIdle is called after each renewal.
func (s *Session) acknowledgeIfIdle() {
	s.mu.Lock()
	b := &s.books
	due := b.seq == b.atRenewal && b.received >= worthAcknowledging
	b.atRenewal = b.seq
	if due {
		b.received = 0
	}
	s.mu.Unlock()
	if !due {
		return
	}
	s.keeper.Go(func(ctx context.Context) {
		if err := s.acknowledge(ctx); err != nil && !errors.Is(err, consensus.ErrVersion) {
			s.record(func(b *books) { b.received += worthAcknowledging }) // a later renewal tries again
		}
	})
}

func (s *Session) acknowledge(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxRenewalWait)
	defer cancel()
	if err := s.keeper.RequireVersion(ctx, command.OpAcknowledge.Since()); err != nil {
		return err
	}
	cmd := command.Cmd{Session: s.id, Op: command.OpAcknowledge}
	s.record(func(b *books) {
		b.untold = slices.DeleteFunc(b.untold, func(q uint64) bool { return q < b.floor })
		cmd.Seq, cmd.Floor, cmd.Done = b.next(), b.floor, slices.Clone(b.untold[:min(len(b.untold), lagging)])
	})
	_, err := s.keeper.Do(ctx, cmd)
	s.record(func(b *books) {
		if err == nil {
			b.told(cmd.Done)
		}
		b.settle(cmd.Seq) // nobody will ask for an unknown outcome
	})
	return err
}
