package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/history"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// ask is a call to a lock, a semaphore or an election, and told its result.
type ask struct {
	op string
	id int // of the hold that it is about, from 1
}

type told struct {
	ok    bool
	token lock.Token
	value string // of a leader
	local bool   // refused because the caller's lease has run out, which says nothing about the cluster
}

// contest is many histories of callers who want the same thing, two or three at a time,
// while voters and leaders are cut off.
type contest struct {
	*testing.T
	log  history.Log[ask, told]
	base lock.Token // the log counts tokens from it

	mu     sync.Mutex // guards what follows
	object int
	holds  int // asked for on that object
	doubts int // of its calls have an unknown outcome
}

// turn names the object for a caller's next hold. It moves on before a history is too long to
// be checked, or has so many unknown outcomes that the search takes more than a moment.
func (x *contest) turn() (object string, id int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.holds >= history.MaxCalls/7 || x.doubts > history.MaxUnknown/4 {
		x.object, x.holds, x.doubts = x.object+1, 0, 0
	}
	x.holds++
	return fmt.Sprint("object ", x.object), x.holds
}

// call writes a call down. Whatever its error, but for one that says that nothing happened,
// the call may still have its effect.
func (x *contest) call(object string, a ask, fn func() (told, error)) error {
	_, err := x.log.Do(object, a, func() (told, error) {
		got, err := fn()
		got.token -= min(got.token, x.base)
		if err != nil && (errors.Is(err, consensus.ErrUnknown) || !errors.Is(err, consensus.ErrNoQuorum)) {
			err = fmt.Errorf("%w: %w", consensus.ErrUnknown, err)
			x.mu.Lock()
			x.doubts++
			x.mu.Unlock()
		}
		return got, err
	})
	return err
}

// dawdle lets up to so many milliseconds of the contest's fake time pass.
func (*contest) dawdle(rng *rand.Rand, most int) {
	time.Sleep(time.Duration(rng.IntN(most)) * time.Millisecond)
}

// held is what a lock, a semaphore and an election have in common.
type held struct {
	token    lock.Token
	believes func() bool
	free     func(context.Context) error
	during   func(ctx context.Context) // what else the holder does
}

// take asks for a hold, looks whether it believes in it, and gives it back.
func (x *contest) take(object string, a ask, rng *rand.Rand, get func(context.Context) (held, error)) {
	ctx, cancel := context.WithTimeout(x.Context(), time.Duration(1+rng.IntN(3))*time.Second)
	defer cancel()
	var h held
	err := x.call(object, a, func() (told, error) {
		var err error
		h, err = get(ctx)
		if errors.Is(err, lock.ErrLocked) {
			return told{}, nil
		}
		return told{ok: err == nil, token: h.token}, err
	})
	if errors.Is(err, consensus.ErrUnknown) { // if it was granted it is given back, some time
		x.call(object, ask{"free", a.id}, func() (told, error) { return told{}, consensus.ErrUnknown })
	}
	if h.believes == nil {
		x.call(object, ask{"has", a.id}, func() (told, error) { return told{}, nil })
		return
	}
	// A hold may be lost at any time from here on, and that is what frees it.
	x.call(object, ask{"free", a.id}, func() (told, error) {
		looks, longest := 2, 300
		if rng.IntN(8) == 0 { // long enough to be lost
			looks, longest = 6, 3000
		}
		for i := range looks {
			x.call(object, ask{"has", a.id}, func() (told, error) { return told{ok: h.believes()}, nil })
			x.dawdle(rng, longest)
			if i == 0 && h.during != nil {
				ctx, cancel := context.WithTimeout(x.Context(), 2*time.Second)
				h.during(ctx)
				cancel()
			}
		}
		ctx, cancel := context.WithTimeout(x.Context(), 2*time.Second)
		defer cancel()
		return told{}, h.free(ctx)
	})
}

// contend has three callers on different nodes take turns until rounds are over, while the
// cluster has faults, and returns what they saw.
func contend(t *testing.T, seed uint64, rounds int, turn func(x *contest, n *node.Node, rng *rand.Rand)) *history.Log[ask, told] {
	x := &contest{}
	synctest.Test(t, func(t *testing.T) {
		x.T = t
		c := nodetest.New(t, 5, nodetest.Seed(seed), nodetest.Configure(short))
		x.base = numbertest.Base(t, c.Node(0))
		done := make(chan struct{})
		var wg sync.WaitGroup
		for w := range 3 {
			n, rng := c.Node(w), rand.New(rand.NewPCG(seed, uint64(w)))
			wg.Go(func() {
				for range rounds {
					turn(x, n, rng)
					x.dawdle(rng, 100)
				}
			})
		}
		go func() { wg.Wait(); close(done) }()
		rng := rand.New(rand.NewPCG(seed, 99))
		for over := false; !over; {
			lead := c.Index(c.WaitLeader(t.Context()))
			switch who := rng.IntN(5); rng.IntN(6) {
			case 0:
				c.Isolate(lead)
			case 4, 5:
				c.Isolate(who % 3) // a caller
			case 1:
				c.Partition([]int{who, (who + 1) % 5}, []int{(who + 2) % 5, (who + 3) % 5, (who + 4) % 5})
			case 2:
				c.OneWay(lead, who)
			case 3:
				c.Pause(lead, time.Second)
			}
			time.Sleep(time.Duration(500+rng.IntN(10_000)) * time.Millisecond)
			c.Heal()
			select {
			case <-done:
				over = true
			case <-time.After(time.Duration(rng.IntN(6000)) * time.Millisecond):
			}
		}
	})
	return &x.log
}

// release calls free. For a lost hold, Unlock and Resign return nil without waiting for the cluster,
// which may have the hold until its session expires there. The end of such a release is unknown.
func release(ctx, hold context.Context, free func(context.Context) error) error {
	err := free(ctx)
	if err == nil && errors.Is(context.Cause(hold), lock.ErrLost) {
		return consensus.ErrUnknown
	}
	return err
}

func holding(h *lock.Hold, err error) (held, error) {
	if err != nil {
		return held{}, err
	}
	return held{token: h.Token(), believes: h.Valid, free: func(ctx context.Context) error { return release(ctx, h.Context(), h.Unlock) }}, nil
}

// shared is a lock as its callers may see it: who writes or reads, and the last token.
type shared struct {
	writer  int
	readers uint64 // a bit for each id
	last    lock.Token
}

func (s shared) free() bool { return s.writer == 0 && s.readers == 0 }

func (s shared) step(a ask, got *told) (shared, bool) {
	bit := uint64(1) << a.id
	refused := got != nil && !got.ok
	switch a.op {
	case "has":
		return s, refused || s.writer == a.id || s.readers&bit != 0
	case "free":
		if s.writer == a.id {
			s.writer = 0
		}
		s.readers &^= bit
		return s, true
	case "downgrade":
		if s.writer != a.id || refused && got.local {
			return s, refused
		}
		s.writer, s.readers, s.last = 0, bit, s.last+1
	case "read":
		if refused {
			return s, !s.free()
		}
		if s.writer != 0 {
			return s, false
		}
		if s.readers == 0 {
			s.last++
		}
		s.readers |= bit
	case "write":
		if refused {
			return s, !s.free()
		}
		if !s.free() {
			return s, false
		}
		s.writer, s.last = a.id, s.last+1
	}
	return s, got == nil || got.token == s.last
}

func (x *contest) lockTurn(mutex func(string) *lock.Mutex, rng *rand.Rand) {
	object, id := x.turn()
	x.take(object, ask{"write", id}, rng, func(ctx context.Context) (held, error) {
		if rng.IntN(4) == 0 {
			return holding(mutex(object).TryLock(ctx))
		}
		return holding(mutex(object).Lock(ctx))
	})
}

// Seen to fail: with sessions whose owners believe for three TTLs, and with an Unlock that is
// acknowledged before it is sent.
func TestMutexesAreLinearizable(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	log := contend(t, 1, repeats(60, 2000), func(x *contest, n *node.Node, rng *rand.Rand) {
		x.lockTurn(n.Mutex, rng)
	})
	require.NoError(t, history.Search(log, history.MaxSteps, shared{}, shared.step))
}

// Seen to fail: with a downgrade that keeps the writer's token.
func TestRWMutexesAreLinearizable(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	log := contend(t, 2, repeats(60, 2000), func(x *contest, n *node.Node, rng *rand.Rand) {
		object, id := x.turn()
		m := n.RWMutex(object)
		switch rng.IntN(4) {
		case 0:
			x.take(object, ask{"write", id}, rng, func(ctx context.Context) (held, error) { return holding(m.Lock(ctx)) })
		case 1:
			x.take(object, ask{"write", id}, rng, func(ctx context.Context) (held, error) {
				h, err := m.Lock(ctx)
				if err != nil {
					return held{}, err
				}
				now := h
				return held{
					token: h.Token(), believes: func() bool { return now.Valid() },
					free: func(ctx context.Context) error { return release(ctx, now.Context(), now.Unlock) },
					during: func(ctx context.Context) {
						x.call(object, ask{"downgrade", id}, func() (told, error) {
							read, err := m.Downgrade(ctx, h)
							if err != nil && errors.Is(context.Cause(h.Context()), lock.ErrLost) { // nothing was sent
								return told{local: true}, nil
							}
							// If the lease runs out during the call, the cluster may have downgraded the hold.
							if errors.Is(err, lock.ErrLost) && !errors.Is(err, consensus.ErrSessionExpired) {
								return told{}, nil
							}
							if err != nil {
								return told{}, err
							}
							now = read
							return told{ok: true, token: read.Token()}, nil
						})
						x.call(object, ask{"has", id}, func() (told, error) { return told{ok: now.Valid()}, nil })
					},
				}, nil
			})
		case 2:
			x.take(object, ask{"read", id}, rng, func(ctx context.Context) (held, error) { return holding(m.TryRLock(ctx)) })
		case 3:
			x.take(object, ask{"read", id}, rng, func(ctx context.Context) (held, error) { return holding(m.RLock(ctx)) })
		}
	})
	require.NoError(t, history.Search(log, history.MaxSteps, shared{}, shared.step))
}

// permits of a hold, of a semaphore that has three.
func permits(id int) int { return 1 + id%2 }

// Seen to fail: with one permit too many.
func TestSemaphoresAreLinearizable(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	log := contend(t, 3, repeats(60, 2000), func(x *contest, n *node.Node, rng *rand.Rand) {
		object, id := x.turn()
		s := n.Semaphore(object, 3)
		x.take(object, ask{"acquire", id}, rng, func(ctx context.Context) (held, error) {
			if rng.IntN(4) == 0 {
				return holding(s.TryAcquire(ctx, permits(id)))
			}
			return holding(s.Acquire(ctx, permits(id)))
		})
	})
	require.NoError(t, history.Search(log, history.MaxSteps, uint64(0), func(now uint64, a ask, got *told) (uint64, bool) {
		bit, used := uint64(1)<<a.id, 0
		for id := range 64 {
			if now&(1<<id) != 0 {
				used += permits(id)
			}
		}
		refused := got != nil && !got.ok
		switch a.op {
		case "has":
			return now, refused || now&bit != 0
		case "free":
			return now &^ bit, true
		}
		if refused { // somebody may stand in line for more
			return now, used > 0
		}
		return now | bit, used+permits(a.id) <= 3
	}))
}

// seat is an election as its callers may see it.
type seat struct {
	leader int
	epoch  lock.Token
	value  string
}

func (s seat) step(a ask, got *told) (seat, bool) {
	refused := got != nil && !got.ok
	switch a.op {
	case "has":
		return s, refused || s.leader == a.id
	case "free":
		if s.leader == a.id {
			s.leader, s.value = 0, ""
		}
		return s, true
	case "announce":
		if s.leader != a.id || refused && got.local {
			return s, refused
		}
		s.value = fmt.Sprint(a.id, " announces")
		return s, !refused
	case "leader":
		return s, got == nil || got.ok == (s.leader != 0) && got.token == s.epoch && got.value == s.value
	}
	if s.leader != 0 {
		return s, false
	}
	s = seat{a.id, s.epoch + 1, fmt.Sprint(a.id)}
	return s, got == nil || got.token == s.epoch
}

func (x *contest) electionTurn(named func(string) *election.Election, rng *rand.Rand) {
	object, id := x.turn()
	e := named(object)
	if rng.IntN(4) == 0 {
		x.readLeader(e, object, id)
		return
	}
	x.take(object, ask{"campaign", id}, rng, func(ctx context.Context) (held, error) { return x.campaign(ctx, e, object, id) })
}

// readLeader records who leads, and reports whether anybody does.
func (x *contest) readLeader(e *election.Election, object string, id int) (found bool) {
	ctx, cancel := context.WithTimeout(x.Context(), 3*time.Second)
	defer cancel()
	x.call(object, ask{"leader", id}, func() (told, error) {
		l, err := e.Leader(ctx)
		found = err == nil
		if errors.Is(err, election.ErrNoLeader) {
			err = nil
		}
		return told{ok: !l.Vacant, token: l.Epoch, value: string(l.Value)}, err
	})
	return found
}

// campaign returns a leadership whose holder announces a new value.
func (x *contest) campaign(ctx context.Context, e *election.Election, object string, id int) (held, error) {
	l, err := e.Campaign(ctx, fmt.Append(nil, id))
	if err != nil {
		return held{}, err
	}
	resign := func(ctx context.Context) error { return release(ctx, l.Context(), l.Resign) }
	return held{token: l.Epoch(), believes: l.IsLeader, free: resign, during: func(ctx context.Context) {
		x.call(object, ask{"announce", id}, func() (told, error) {
			err := l.Announce(ctx, fmt.Append(nil, id, " announces"))
			if errors.Is(err, lock.ErrLost) {
				return told{local: errors.Is(err, consensus.ErrSessionExpired)}, nil
			}
			return told{ok: true}, err
		})
	}}, nil
}

// Seen to fail: with an Announce that changes nothing.
func TestElectionsAreLinearizable(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	log := contend(t, 4, repeats(60, 2000), func(x *contest, n *node.Node, rng *rand.Rand) {
		x.electionTurn(n.Election, rng)
	})
	require.NoError(t, history.Search(log, history.MaxSteps, seat{}, seat.step))
}
