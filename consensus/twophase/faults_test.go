package twophase_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

// moment is a point in a transfer at which a fault strikes.
type moment struct {
	points []string      // the transfer waits at all of these
	later  time.Duration // if set, it does not wait, and the fault strikes this much later
	refuse error
}

// hop is the network delay of the sweep. A follower's write takes four hops.
const hop = time.Millisecond

// batchDelay is the time from the end of a transaction to the deletion of its record.
const batchDelay = 20 * time.Millisecond

// moments lists the times before and after each write and each participant call, and each hop of a write.
func moments() (all []moment) {
	for _, point := range []string{"before open", "after open", "before decision"} {
		all = append(all, moment{points: []string{point}})
	}
	for _, side := range []string{"before ", "after "} {
		for _, bank := range []string{"a", "b"} {
			all = append(all,
				moment{points: []string{side + "prepare " + bank}},
				moment{points: []string{side + "commit " + bank}},
				moment{points: []string{side + "rollback " + bank}, refuse: errRefused})
		}
		// With both banks held up: after the decision, and before the deletion of the record.
		all = append(all, moment{points: []string{side + "commit a", side + "commit b"}})
	}
	for _, write := range []string{"before open", "before decision", "after commit b"} {
		var wait time.Duration
		if write == "after commit b" {
			wait = batchDelay
		}
		for _, hops := range []int{0, 1, 3} {
			all = append(all, moment{points: []string{write}, later: wait + time.Duration(hops)*hop + hop/2})
		}
	}
	return all
}

// A fault strikes node i, calls resume to let the transfer go on, and is over when it returns.
var faults = map[string]func(r *rig, i int, resume func()){
	"crash": func(r *rig, i int, resume func()) {
		r.kill(i)
		resume()
		within(r.t, timeout+4*time.Second, "the others finish the branches", func() bool { return r.prepared() == 0 })
		r.revive(i)
	},
	"pause": func(r *rig, i int, resume func()) {
		r.Pause(i, 2*timeout)
		time.Sleep(2 * timeout)
		resume()
	},
	"cut": func(r *rig, i int, resume func()) {
		r.Isolate(i)
		resume()
		time.Sleep(2 * timeout)
		r.Heal()
	},
	"lost answers": func(r *rig, i int, resume func()) {
		r.OneWay((i+1)%3, i)
		r.OneWay((i+2)%3, i)
		resume()
		time.Sleep(timeout + hop)
		r.Heal()
	},
}

func TestAFaultAtAnyMomentConservesMoneyAndLeavesNothingPrepared(t *testing.T) {
	testsize.Large(t)
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, func(t *testing.T, r *rig) {
				_, victim, recoverer := r.roles()
				r.procs[recoverer].recover(t)
				committed := map[bool]int{}
				for _, m := range moments() {
					committed[r.strike(victim, recoverer, m, fault)]++
				}
				require.Len(t, committed, 2, "some transfers commit and some abort")
			}, nodetest.Links(memnet.Rule{Delay: hop}))
		})
	}
}

// strike runs one transfer on the victim through a fault, checks the outcome and reports whether it committed.
func (r *rig) strike(victim, witness int, m moment, fault func(*rig, int, func())) bool {
	t, p, before, what := r.t, r.procs[victim], r.moved(), fmt.Sprint(m)
	_, err := r.Node(victim).KV("").Delete(t.Context(), "moved") // also waits until the node is connected
	require.NoError(t, err, what)

	reached, release, result := make(chan struct{}, 2), make(chan struct{}), make(chan error, 1)
	resume := sync.OnceFunc(func() { close(release) })
	defer resume()
	p.on(func(_ context.Context, point string) error {
		if slices.Contains(m.points, point) {
			if reached <- struct{}{}; m.later == 0 {
				<-release
			}
		}
		return nil
	})
	go func() { result <- p.transfer(t.Context(), m.refuse) }()
	select {
	case <-reached:
	case <-time.After(time.Minute):
		t.Fatalf("%s was not reached: %v", what, <-result)
	}
	time.Sleep(max(m.later, time.Microsecond))
	fault(r, victim, resume)
	err = <-result
	p.on(nil)
	if u, ok := errors.AsType[*consensus.UnknownError](err); ok {
		err = u.Retry(t.Context())
	}
	within(t, time.Minute, what, func() bool { return r.prepared() == 0 && r.records(witness) == 0 })

	committed := r.moved() == before+1
	_, keyErr := r.Node(witness).KV("").Get(t.Context(), "moved")
	require.Equal(t, committed, !errors.Is(keyErr, kv.ErrNotFound), "%s: the key commits with the branches", what)
	switch {
	case err == nil || errors.Is(err, twophase.ErrPending):
		require.True(t, committed, "%s: %v", what, err)
	case errors.Is(err, twophase.ErrAborted):
		require.False(t, committed, "%s: %v", what, err)
		require.NotErrorIs(t, err, consensus.ErrUnknown, what)
	default:
		require.ErrorIs(t, err, consensus.ErrUnknown, what)
	}
	return committed
}

func TestAFailedOrUnansweredParticipantCallIsFinishedByRecovery(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		newProcess(t, r.Node(0), "pay", r.banks()).recover(t)
		for _, side := range []string{"before ", "after "} {
			for _, bank := range []string{"a", "b"} {
				for _, tc := range []struct {
					call   string
					refuse error
					want   error
					moved  int
				}{
					{"prepare ", nil, twophase.ErrAborted, 0},
					{"rollback ", errRefused, twophase.ErrAborted, 0},
					{"commit ", nil, twophase.ErrPending, 1},
				} {
					point, before := side+tc.call+bank, r.moved()
					r.procs[0].on(failAt(point))
					require.ErrorIs(t, r.procs[0].transfer(t.Context(), tc.refuse), tc.want, point)
					within(t, 2*time.Second, point, func() bool { return r.prepared() == 0 })
					require.Equal(t, before+tc.moved, r.moved(), point)
					within(t, 3*time.Second, point, func() bool { return r.records(0) == 0 })
				}
			}
		}
	})
}

func TestRecoveryMeetsItsDeadlinesAfterACoordinatorDies(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		points    []string
		recoverer bool
		limit     time.Duration
		moved     int
	}{
		"before the decision":              {[]string{"before decision"}, false, timeout + 2*time.Second, 0},
		"after the decision":               {[]string{"before commit a", "before commit b"}, false, 2 * time.Second, 1},
		"before the decision as recoverer": {[]string{"before decision"}, true, timeout + 2*time.Second + sessionTTL, 0},
		"after the decision as recoverer":  {[]string{"before commit a", "before commit b"}, true, 2*time.Second + sessionTTL, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, func(t *testing.T, r *rig) {
				_, victim, other := r.roles()
				if tc.recoverer {
					r.procs[victim].recover(t)
					within(t, time.Minute, "it is elected", func() bool { return r.status(other).Recoverer != "" })
				}
				r.procs[other].recover(t)
				time.Sleep(interval + 10*time.Millisecond) // the worst time: a round has just begun
				r.procs[victim].stall(t, tc.points...)
				require.Equal(t, 2, r.prepared())
				r.kill(victim)
				within(t, tc.limit, "the branches are finished", func() bool { return r.prepared() == 0 })
				require.Equal(t, tc.moved, r.moved())
			})
		})
	}
}

func TestADecisionThatArrivesAfterTheRollbackIsRefused(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, 3, func(t *testing.T, r *rig) {
		_, victim, other := r.roles()
		r.procs[other].recover(t)
		r.procs[other].on(failAt("before rollback b")) // a late commit record would commit b alone
		resume := r.procs[victim].stall(t, "before decision")
		r.Pause(victim, timeout+2*time.Second)
		err := resume()
		require.ErrorIs(t, err, consensus.ErrUnknown)
		within(t, 2*time.Second, "a is rolled back", func() bool { return r.prepared() == 1 })

		_, err = consensus.Retry[struct{}](t.Context(), err)
		require.ErrorIs(t, err, twophase.ErrAborted)
		require.NotErrorIs(t, err, kv.ErrConflict)
		require.Zero(t, r.moved())
	})
}

func TestAnUnansweredDecisionTouchesNoBranchUntilRetry(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, closed := range []bool{false, true} {
		inBubble(t, 3, func(t *testing.T, r *rig) {
			leader, victim, other := r.roles()
			resume := r.procs[victim].stall(t, "before decision")
			r.OneWay(leader, victim)
			r.OneWay(other, victim)
			err := resume()
			u, ok := errors.AsType[*consensus.UnknownError](err)
			require.True(t, ok, err)
			require.NotErrorIs(t, err, twophase.ErrAborted)
			require.Len(t, r.status(leader).Decided, 1)

			if closed {
				r.Crash(victim)
			}
			brief, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			require.ErrorIs(t, u.Retry(brief), consensus.ErrUnknown)
			require.Equal(t, 2, r.prepared())
			if !closed {
				r.Heal()
				require.NoError(t, u.Retry(t.Context()))
				require.Equal(t, 1, r.moved())
			}
		})
	}
}

func TestWithoutAQuorumBranchesStayPreparedAndNothingBegins(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	inBubble(t, 3, func(t *testing.T, r *rig) {
		leader, victim, other := r.roles()
		r.procs[leader].recover(t)
		r.procs[victim].stall(t, "before decision")
		r.kill(victim)
		r.Isolate(other)
		time.Sleep(5 * timeout)
		err := r.procs[leader].Do(t.Context(), func(context.Context, *twophase.Tx) error {
			t.Error("the function ran")
			return nil
		})
		require.ErrorIs(t, err, twophase.ErrAborted)
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
		require.Equal(t, 2, r.prepared())

		r.Heal()
		within(t, time.Minute, "the branches are rolled back", func() bool { return r.prepared() == 0 })
		require.Zero(t, r.moved())
	})
}

func TestAStalledRecovererAndItsSuccessorAgree(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	inBubble(t, 3, func(t *testing.T, r *rig) {
		leader, first, second := r.roles()
		for _, point := range []string{"after list a", "before commit a", "after commit a", "before rollback b", "after rollback b"} {
			before := r.moved()
			r.procs[leader].on(failAt("before commit a", "before commit b", "before rollback a", "before rollback b"))
			require.ErrorIs(t, r.procs[leader].transfer(t.Context(), nil), twophase.ErrPending)
			require.ErrorIs(t, r.procs[leader].transfer(t.Context(), errRefused), twophase.ErrAborted)

			reached, release := make(chan struct{}), make(chan struct{})
			stall := sync.OnceFunc(func() {
				close(reached)
				<-release
			})
			r.procs[first].on(func(_ context.Context, at string) error {
				if at == point {
					stall()
				}
				return nil
			})
			stopFirst := r.procs[first].recover(t)
			<-reached
			r.Isolate(first)
			stopSecond := r.procs[second].recover(t)
			within(t, time.Minute, point, func() bool { return r.prepared() == 0 && r.records(leader) == 0 })
			r.Heal()
			close(release)
			require.NoError(t, r.procs[leader].Do(t.Context(), func(context.Context, *twophase.Tx) error { return nil }))
			stopFirst()
			stopSecond()
			require.Equal(t, before+1, r.moved(), point)
		}
	})
}
