package server

import (
	"time"

	"github.com/clatter-go/clatter/consensus/bft/internal/app"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

// noteTime moves stepBegan after a block that has advanced time by some steps. s.mu is held.
//
// Under the second rules, the part of a step that the votes left over is carried on, but never more
// than one step: that is what the lifetimes that began in this block are padded with.
func (s *Server) noteTime(steps, rules uint64) {
	now := time.Now()
	if rules < app.SecondRules && steps > 0 {
		s.stepBegan = now
		return
	}
	carried := now.Sub(s.stepBegan) - time.Duration(steps)*wire.Step
	s.stepBegan = now.Add(-min(max(carried, 0), wire.Step))
}

// voteOnTime votes whenever another step is over by the monotonic clock. That also repeats a vote
// that was lost.
func (s *Server) voteOnTime(e Engine) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var last wire.Span
	var lastAt time.Time
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.applied:
		case <-timer.C:
		}
		var txs [][]byte
		s.mu.RLock()
		elapsed := time.Since(s.stepBegan)
		if now := (wire.Span{Step: s.app.Step(), Steps: uint64(elapsed / wire.Step)}); now != last || time.Since(lastAt) >= wire.Step {
			last, lastAt, txs = now, time.Now(), s.timeVotes(now)
		}
		s.mu.RUnlock()
		timer.Reset(wire.Step - elapsed%wire.Step)
		for _, tx := range txs {
			_ = e.Submit(tx) // it is repeated
		}
	}
}

// timeVotes signs that a span is over, if the cluster needs to know. s.mu is held.
func (s *Server) timeVotes(span wire.Span) [][]byte {
	self, early := wire.PublicOf(s.key), s.liar.current().EarlyVotes
	if early {
		span.Steps = wire.MaxSpan
	}
	if span.Steps == 0 || !s.app.IsReplica(self) {
		return nil
	}
	due, some := s.app.NextDue()
	if !some || (s.app.Voted(self) && (span.Steps == 1 || s.app.Rules() < app.SecondRules)) {
		return nil
	}
	span.Height, span.Steps = s.app.Height(), min(span.Steps, wire.MaxSpan)
	span.Lazy = span.Step+span.Steps < due && span.Steps < wire.MaxSpan
	txs := [][]byte{s.signVote(span)}
	if early {
		span.Step++
		txs = append(txs, s.signVote(span))
	}
	return txs
}

func (s *Server) signVote(span wire.Span) []byte {
	if s.app.Rules() < app.SecondRules {
		return wire.Sign(wire.KindVote, s.cluster, s.key, (&wire.Vote{Step: span.Step}).Encode())
	}
	return wire.Sign(wire.KindSpan, s.cluster, s.key, span.Encode())
}
