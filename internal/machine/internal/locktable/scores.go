package locktable

import (
	"iter"

	"github.com/clatter-go/clatter/internal/command"
)

// This file lets Byzantine mode order the waits of a name by scores of its own.

// Place describes a hold or a wait at one name.
type Place struct {
	Node    string
	Score   uint64
	Held    bool
	Several bool // the request is for several locks
}

// Places yields the holders of a name, and then its waits in order.
func (l *Table) Places(space command.Space, name string) iter.Seq[Place] {
	return func(yield func(Place) bool) {
		k := l.lookup(space, name)
		if k == nil {
			return
		}
		for _, first := range []*request{k.holder, k.first} {
			for r := first; r != nil; r = r.next {
				if d := r.detail(); !yield(Place{r.session.OpenedBy.Node, d.score, r.held(), d.places != nil}) {
					return
				}
			}
		}
	}
}

// ResetScores gives all holds and waits one score, which keeps their order.
func (l *Table) ResetScores(score uint64) {
	l.sessions.Each(func(s *Requester) {
		for _, r := range s.requests {
			l.changingRequest(r)
			r.fill().score = score
		}
	})
}
