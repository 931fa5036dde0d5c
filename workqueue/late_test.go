package workqueue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// longestDelay returns the longest scheduling delay of a node and the voters.
func (w *world) longestDelay(node string) (longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, p := range w.peers {
		if name == node || !p.nonVoter {
			longest = max(longest, p.load.SimulatedDelay())
		}
	}
	return longest
}

func (l *fakeLedger) LongestDelay() (string, time.Duration) {
	return "", l.world.longestDelay(l.peer.name)
}

func (p *fakePeer) SchedulingDelay() (longest, typical time.Duration) {
	return p.load.SimulatedDelay(), p.load.SimulatedDelay()
}

func makeLate(nodes []*node, delay time.Duration) {
	for _, n := range nodes {
		n.peer.load.Set(delay)
	}
}

// serveLate gives each node one worker whose tasks take so long, and returns the queue of the first.
func serveLate(t *testing.T, nodes []*node, mode Mode, work, delay time.Duration) (*Queue[load], *ledgerOfRuns, func()) {
	runs := newRuns()
	qs, stop := serve(t, nodes, Config{Mode: mode}, 1, func(node string) Handler[load] { return runs.handler(node, work) })
	pass(time.Second)
	makeLate(nodes, delay)
	return qs[0], runs, stop
}

func submitTogether(t *testing.T, q *Queue[load], n int) {
	_, err := q.SubmitAll(t.Context(), func(yield func(load, []TaskOption) bool) {
		for i := 0; i < n && yield(load{i}, nil); i++ {
		}
	})
	require.NoError(t, err)
}

func TestLateNodesTakeEnoughTasksAheadToKeepTheirWorkersBusy(t *testing.T) {
	inBothModes(t, 3, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		q, runs, stop := serveLate(t, nodes, mode, 50*time.Millisecond, 25*time.Millisecond)
		defer stop()
		submitTogether(t, q, 600) // 10 s for each worker
		pass(11 * time.Second)
		require.Equal(t, 600, runs.count())
		runs.noAttemptTwice(t)
	})
}

func TestAThiefTakesTasksAheadFromALateNodeThatReportsNoDelay(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		w.set(func() { nodes[0].peer.nonVoter = true })
		_, runs, stop := serveLate(t, nodes[1:], Volatile, 50*time.Millisecond, 0)
		defer stop()
		makeLate(nodes[:1], 25*time.Millisecond)
		q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
		require.NoError(t, err)
		submitTogether(t, q, 200)
		pass(11 * time.Second)
		require.Equal(t, 200, runs.count())
	})
}

func TestLateNodesTakeNoLongTasksAhead(t *testing.T) {
	inBothModes(t, 2, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		q, _, stop := serveLate(t, nodes, mode, 2*time.Second, 300*time.Millisecond)
		defer stop()
		submitTogether(t, q, 30)
		for range 15 {
			pass(time.Second)
			stats, err := q.Stats(t.Context())
			require.NoError(t, err)
			require.LessOrEqual(t, stats.Running, 4, "for each worker, one that runs and one whose end is not reported yet")
		}
	})
}

func TestVolatileTasksAreStolenAndReportedThroughSlowerCallsThanTheIdleTimeout(t *testing.T) {
	bubble(t, 2, func(t *testing.T, _ *world, nodes []*node) {
		_, runs, stop := serveLate(t, nodes[1:], Volatile, time.Millisecond, 0)
		defer stop()
		makeLate(nodes, 700*time.Millisecond)
		q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
		require.NoError(t, err)
		submitTogether(t, q, 3)
		nodes[0].StopWorkers(t.Context())
		nodes[0].FinishVolatile(t.Context()) // it must not take the thief for absent either
		stats, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, 3, stats.Succeeded)
		runs.noAttemptTwice(t)
		rows, err := q.Steals(t.Context())
		require.NoError(t, err)
		require.NoError(t, rows[1].Err)
	})
}

// borrowLate has n1 ask for a task that waits at n0, while each call between them takes longer than
// half the first term of a loan on idle hosts.
func (s *workshop) borrowLate(late func()) shift {
	id := s.stuck(time.Millisecond, forEver, chore{"long", 5 * time.Second})
	s.staff(1)
	late()
	s.nodes[1].peer.probe(s.nodes[0].peer)
	require.Equal(s, 1, s.result(id).Attempts)
	all := s.attempts(id)
	require.Len(s, all, 1)
	require.NoError(s, all[0].cause)
	return all[0]
}

func TestTheFirstTermOfALoanAllowsForALateVoter(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		require.True(s, s.borrowLate(func() {
			// Only the answers are late, or n0 would hand the task back before the request arrives.
			s.meddle(func(_, _, _ string, answer bool) (bool, time.Duration) {
				if answer {
					return false, 750 * time.Millisecond
				}
				return false, 0
			})
			s.nodes[2].peer.load.Set(50 * time.Millisecond)
		}).Stolen)
	})
}

func TestALateNodeDoesNotBorrow(t *testing.T) {
	inWorkshop(t, func(s *workshop) {
		s.world.set(func() { s.nodes[1].peer.nonVoter = true })
		require.False(s, s.borrowLate(func() { s.nodes[1].peer.load.Set(600 * time.Millisecond) }).Stolen)
	})
}
