package lease

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
)

// wait is an Acquire from before it is sent until it is a hold or given up.
type wait struct {
	space    command.Space
	name     string
	news     chan command.Event // made by who needs it first; has room for the one event that it ever gets
	told     bool               // it had that
	denied   error              // the policy no longer allows it
	revoked  *Revocation        // it was granted, and is wanted back already
	recalled bool               // it was granted as a retained lock, and is recalled already
}

// Await begins a wait: it is called before the Acquire with that sequence is sent, because
// the grant may come before the answer. It ends with Hold or GiveUp.
func (s *Session) Await(seq uint64, space command.Space, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waits[seq] = &wait{space: space, name: name}
}

// News has room for the one event that ends a wait: EventGranted, EventTurnedAway, or
// EventRevoked for who was granted and must let go before it knew.
func (s *Session) News(seq uint64) <-chan command.Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waits[seq].channel()
}

// Denied returns the refusal behind a wait's EventTurnedAway, or nil if the policy was not the cause.
func (s *Session) Denied(seq uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w := s.waits[seq]; w != nil {
		return w.denied
	}
	return nil
}

// channel makes the channel when somebody needs it: most locks are free, and their grant
// is the answer. Session.mu is held.
func (w *wait) channel() chan command.Event {
	if w.news == nil {
		w.news = make(chan command.Event, 1)
	}
	return w.news
}

// GiveUp ends a wait of which nobody wants news any more.
func (s *Session) GiveUp(seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.waits, seq)
}

// Tasks registers who is told of task assignments, cancellations and queue settings, and by an
// event of Kind 0 that some may have been missed. fn must not block.
func (s *Session) Tasks(fn func(command.Event)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tasks = fn
}

// event takes what the cluster pushes for this session. It must not block: the events of
// all sessions of the node come on one goroutine.
func (s *Session) event(e command.Event) {
	switch e.Kind {
	case command.EventGranted, command.EventTurnedAway:
		s.tell(e)
	case command.EventClosed:
		s.end(s.expiry())
	case command.EventEnding:
		s.marked(string(e.Body))
	case command.EventRevoked:
		s.revoked(e.Seq, Revocation{Ending: e.N != 0, Reason: string(e.Body)})
	case command.EventRecalled:
		s.recall(e.Seq)
	case command.EventAssigned:
		s.notice(e, &s.assigned, e.Seq, e.N)
	case command.EventCancel:
		s.notice(e, &s.cancels, max(e.Seq, 1)-1, e.Seq)
	case command.EventSettings:
		s.notice(e, &s.cancels, 0, 0) // it has no counter
	case 0: // another leader, so that news may be lost, or another policy
		s.ask(nil)
		s.keeper.recallLocks()
		s.notice(e, &s.assigned, 0, 0)
	}
}

// notice delivers an event that advances a counter of SessionState from before to now. It also
// reports an earlier notice that is missing, because the counter, which renewals compare, no longer
// shows that gap. Without a listener nothing is counted, so a later renewal finds the notice missing.
func (s *Session) notice(e command.Event, known *uint64, before, now uint64) {
	s.mu.Lock()
	fn := s.tasks
	if fn == nil {
		s.mu.Unlock()
		return
	}
	missed := before > *known
	*known = max(*known, now)
	s.mu.Unlock()
	fn(e)
	if missed {
		fn(command.Event{Session: s.id})
	}
}

// tell ends the wait that e is about. If there is none, e is a copy, or the wait was given
// up and its CancelWait is on the way.
func (s *Session) tell(e command.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w := s.waits[e.Seq]; w != nil && !w.told {
		w.told = true
		w.channel() <- e
	}
}

// ask asks again for the state of every wait that somebody may have been told of in vain.
func (s *Session) ask(grants *uint64) {
	s.mu.Lock()
	waits := s.unsure(grants)
	s.mu.Unlock()
	if len(waits) == 0 {
		return
	}
	s.keeper.Go(func(ctx context.Context) {
		complete := s.askFor(ctx, waits)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.asking = false
		if complete && grants != nil {
			s.grants = *grants
		}
	})
}

// unsure returns the waits that are to be asked for now. The event of a grant goes through
// one voter, which may be cut off from the leader while the renewals of this node take
// another way: without asking, the lock would be held for ever by somebody who does not
// know.
//
// grants, if it is known, is the cluster's count of the session's grants: as long as that
// stands still nothing can have been missed. It is compared with what it was at the last
// asking, never with notices counted here, which may still be on their way. s.mu is held.
func (s *Session) unsure(grants *uint64) map[uint64]*wait {
	waits := map[uint64]*wait{}
	for seq, w := range s.waits {
		if !w.told {
			waits[seq] = w
		}
	}
	if grants != nil && len(waits) == 0 {
		s.grants = *grants
	}
	if s.asking || len(waits) == 0 || grants != nil && *grants == s.grants {
		return nil
	}
	s.asking = true // one question at a time; what changes meanwhile shows in the next renewal's count
	return waits
}

// together is how many waits are asked for at once, a fraction of the calls that a node can have under way.
const together = 1000

// askFor asks for waits, many at once: one by one, those behind hundreds who still wait would never
// have their turn within a lease. It reports whether all were answered for; if not, the next
// renewal that counts more grants than are known asks again.
func (s *Session) askFor(ctx context.Context, waits map[uint64]*wait) (complete bool) {
	ctx, cancel := context.WithTimeout(ctx, s.ttl)
	defer cancel()
	var failed atomic.Bool
	for some := range slices.Chunk(slices.Sorted(maps.Keys(waits)), together) {
		var wg sync.WaitGroup
		for _, seq := range some {
			wg.Go(func() {
				if !s.askOne(ctx, seq, waits[seq]) {
					failed.Store(true)
				}
			})
		}
		wg.Wait()
	}
	return !failed.Load()
}

func (s *Session) askOne(ctx context.Context, seq uint64, w *wait) (answered bool) {
	// Limit, because nobody wants to know its place: to count thousands of them would hold up the replica.
	state, err := ask.Wait(w.space, w.name, s.id, seq, 1).From(ctx, s.keeper)
	if errors.Is(err, consensus.ErrDenied) {
		s.mu.Lock()
		w.denied = err
		s.mu.Unlock()
		s.tell(command.Event{Kind: command.EventTurnedAway, Session: s.id, Seq: seq})
		return true
	}
	if err != nil {
		return false
	}
	switch {
	case state.Granted:
		s.tell(command.Event{Kind: command.EventGranted, Session: s.id, Seq: seq, Token: state.Token, Body: state.Grants})
	case state.TooMany:
		s.tell(command.Event{Kind: command.EventTurnedAway, Session: s.id, Seq: seq, N: state.Permits})
	}
	return true
}
