package server

import (
	"slices"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus/bft/internal/app"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

// Faults are the ways in which a replica can be made to lie, for tests and demonstrations. Its own
// state stays correct. Replicas with the same faults tell identical lies, as if they colluded.
type Faults struct {
	// FalseAnswers signs that every lock is granted, changes values and tokens, and claims to have a
	// later charter.
	FalseAnswers bool

	Withhold   bool // sends no answers
	Replay     bool // sends each client's previous letter, many times, instead of the new one
	EarlyVotes bool // votes that each step is over as soon as it begins
}

// Lie sets the replica's faults. The zero value makes it honest again.
func (s *Server) Lie(f Faults) {
	s.liar.faults.Store(&f)
	s.applied.Notify()
	s.announceCharter()
}

// Forge returns a well-formed checkpoint of the same height with another state.
func Forge(checkpoint []byte) []byte { return app.Forge(checkpoint) }

type liar struct{ faults atomic.Pointer[Faults] }

func (l *liar) current() Faults {
	if f := l.faults.Load(); f != nil {
		return *f
	}
	return Faults{}
}

// falseToken is added to tokens. At a fence, it would shut out every later holder.
const falseToken = 1 << 40

func falsify(m *app.Mail) {
	for i := range m.Letter.Answers {
		switch res := &m.Letter.Answers[i].Result; {
		case res.Code == command.Queued || res.Code == command.Locked || res.Token != 0:
			*res = command.Result{Token: res.Token + falseToken}
		case len(res.Body) > 0:
			res.Body = slices.Clone(res.Body) // the machine shares it
			res.Body[len(res.Body)/2] ^= 1
		default:
			res.N++
		}
	}
	for i := range m.Letter.Events {
		m.Letter.Events[i].Token += falseToken
	}
	for i := range m.Grants {
		m.Grants[i].Token += falseToken
	}
}

// claimedCharter returns the charter that clients are told. s.mu is held.
func (s *Server) claimedCharter() []byte {
	charter, encoded := s.app.Charter()
	if s.liar.current().FalseAnswers {
		charter.Version++
		encoded, _ = charter.MarshalBinary() // it is as valid as before
	}
	return encoded
}

func (c *client) replay(letter []byte) {
	if c.previous != nil {
		for range wire.MaxReplicas {
			c.Send(wire.FrameLetter, c.previous)
		}
	}
	c.previous = letter
}
