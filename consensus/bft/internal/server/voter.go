package server

import (
	"time"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
)

// voteOnTime votes that a step is over a full step after this replica saw it begin, by the monotonic
// clock. It repeats the vote every step until it has been counted.
func (s *Server) voteOnTime(e Engine) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var voted uint64     // the step of the last vote
	var repeat time.Time // when that vote is submitted again
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.applied:
		case <-timer.C:
		}
		s.mu.RLock()
		step, wanted, due := s.app.Step(), s.app.WantsVote(wire.PublicOf(s.key)), s.stepBegan.Add(wire.Step)
		s.mu.RUnlock()
		if !wanted {
			timer.Stop()
			continue
		}
		early := s.liar.current().EarlyVotes
		if early {
			due = time.Now()
		}
		if step == voted && repeat.After(due) {
			due = repeat
		}
		if wait := time.Until(due); wait > 0 {
			timer.Reset(wait)
			continue
		}
		s.submitVote(e, step)
		if early {
			s.submitVote(e, step+1)
		}
		voted, repeat = step, time.Now().Add(wire.Step)
		timer.Reset(wire.Step)
	}
}

func (s *Server) submitVote(e Engine, step uint64) {
	vote := wire.Vote{Step: step}
	_ = e.Submit(wire.Sign(wire.KindVote, s.cluster, s.key, vote.Encode())) // it is repeated
}
