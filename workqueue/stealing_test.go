package workqueue

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
	"github.com/clatter-go/clatter/workqueue/internal/steal"
)

// A node has died and nobody knows it yet.
func TestAnAskWithoutAnAnswerHoldsUpNobody(t *testing.T) {
	testsize.Large(t)
	for range 10 {
		bubble(t, 5, func(t *testing.T, w *world, nodes []*node) {
			w.set(func() { nodes[4].peer.down = true })
			runs := newRuns()
			qs, stop := serve(t, nodes[:4], Config{Mode: Volatile}, 4, func(n string) Handler[load] { return runs.handler(n, 5*time.Millisecond) })
			defer stop()
			for _, id := range submitAll(t, qs[0], 500) {
				_, err := qs[0].Wait(t.Context(), id)
				require.NoError(t, err)
			}
			for _, n := range nodes[:4] {
				require.Greater(t, runs.startedOn(n.peer.name), 50, n.peer.name)
			}
			w.set(func() { nodes[4].peer.down = false })
		})
	}
}

// The submitter stands still for a while: others take it for dead, and it does not take them for dead.
func TestAnOriginThatWasTakenForDeadLosesNothing(t *testing.T) {
	testsize.Large(t)
	for _, c := range []struct {
		dead     time.Duration
		attempts int
	}{{3 * time.Second, 1}, {10 * time.Minute, 2}} {
		t.Run(c.dead.String(), func(t *testing.T) {
			bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
				runs := newRuns()
				_, stop := serve(t, nodes[1:], Config{Mode: Volatile}, 4, func(n string) Handler[load] { return runs.handler(n, 2*time.Second) })
				defer stop()
				q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
				require.NoError(t, err)
				ids := submitAll(t, q, 8)
				pass(time.Second)
				w.bury(nodes[0])
				pass(c.dead)
				w.set(func() { nodes[0].peer.alive = true })
				w.change()
				most := 0
				for _, id := range ids {
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					r, err := q.Wait(ctx, id)
					cancel()
					require.NoError(t, err)
					require.Equal(t, "done", r.State)
					most = max(most, r.Attempts)
				}
				require.Equal(t, c.attempts, most, "what ended meanwhile is told for a while, and then forgotten")
				runs.noAttemptTwice(t)
			})
		})
	}
}

// One node works, another one submits, three others do neither.
func TestWhoWorksFindsWhoSubmits(t *testing.T) {
	testsize.Medium(t)
	for range 10 {
		bubble(t, 5, func(t *testing.T, w *world, nodes []*node) {
			runs := newRuns()
			_, stop := serve(t, nodes[1:2], Config{Mode: Volatile}, 2, func(n string) Handler[load] { return runs.handler(n, 0) })
			defer stop()
			pass(time.Second)
			q, err := Open[load](nodes[4], "jobs", Config{Mode: Volatile})
			require.NoError(t, err)
			id, err := q.Submit(t.Context(), load{1})
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err = q.Wait(ctx, id)
			require.NoError(t, err)
		})
	}
}

// The news of a task goes to a node that has no room any more, or is gone, while another is idle.
func TestNewsOfATaskReachWhoIsIdle(t *testing.T) {
	testsize.Medium(t)
	for range 10 {
		bubble(t, 3, func(t *testing.T, w *world, nodes []*node) {
			runs := newRuns()
			qs, stop := serve(t, nodes[1:], Config{Mode: Volatile}, 1, func(n string) Handler[load] { return runs.handler(n, time.Minute) })
			defer stop()
			q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
			require.NoError(t, err)
			pass(time.Second)
			_, err = qs[0].Submit(t.Context(), load{1}) // n1 is busy with a task of its own
			require.NoError(t, err)
			pass(time.Second)
			_, err = q.Submit(t.Context(), load{2})
			require.NoError(t, err)
			pass(100 * time.Millisecond)
			require.Equal(t, 1, runs.startedOn("n2"))
		})
	}
}

// Who submits has told everybody before anybody worked.
func TestWhoComesToWorkFindsWhatHasWaited(t *testing.T) {
	testsize.Large(t)
	for range 5 {
		bubble(t, 16, func(t *testing.T, w *world, nodes []*node) {
			q, err := Open[load](nodes[7], "jobs", Config{Mode: Volatile})
			require.NoError(t, err)
			_, err = q.Submit(t.Context(), load{1})
			require.NoError(t, err)
			pass(time.Minute)
			runs := newRuns()
			_, stop := serve(t, nodes[:1], Config{Mode: Volatile}, 2, func(n string) Handler[load] { return runs.handler(n, 0) })
			defer stop()
			pass(100 * time.Millisecond)
			require.Equal(t, 1, runs.count())
		})
	}
}

func TestThievesAskInTheirZoneFirstAndOnlyThereIfTold(t *testing.T) {
	testsize.Medium(t)
	for _, only := range []bool{false, true} {
		t.Run(fmt.Sprint(only), func(t *testing.T) {
			bubble(t, 6, func(t *testing.T, w *world, nodes []*node) {
				w.set(func() {
					for i, n := range nodes {
						n.env.Zone = []string{"a", "b"}[i%2]
						n.peer.zone = n.env.Zone
					}
				})
				cfg := Config{Mode: Volatile, Steal: Steal{SameZone: only}}
				var qs []*Queue[load]
				for _, n := range nodes[1:] {
					q, err := Open[load](n, "jobs", cfg)
					require.NoError(t, err)
					submitAll(t, q, 40)
					qs = append(qs, q)
				}
				runs := newRuns()
				_, stop := serve(t, nodes[:1], cfg, 4, func(n string) Handler[load] { return runs.handler(n, 100*time.Millisecond) })
				defer stop()
				left := func(k int) int {
					st, err := qs[k-1].Stats(t.Context())
					require.NoError(t, err)
					return 40 - st.Done
				}
				pass(1900 * time.Millisecond)
				require.Less(t, left(2)+left(4), 20)
				require.Greater(t, left(1)+left(3)+left(5), 110, "but for what was taken before the first answers")
				pass(time.Minute)
				require.Zero(t, left(2)+left(4))
				require.Equal(t, only, left(1)+left(3)+left(5) == 120)
			})
		})
	}
}

func TestCancelledTasksHideNoneBehindThem(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
		require.NoError(t, err)
		for range wantSweepAfter / 2 {
			id, err := q.Submit(t.Context(), load{})
			require.NoError(t, err)
			require.NoError(t, q.Cancel(t.Context(), id, "no"))
		}
		id, err := q.Submit(t.Context(), load{})
		require.NoError(t, err)
		runs := newRuns()
		_, stop := serve(t, nodes[1:], Config{Mode: Volatile}, 1, func(n string) Handler[load] { return runs.handler(n, 0) })
		defer stop()
		began := time.Now()
		_, err = q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Less(t, time.Since(began), time.Second)
	})
}

// Three workers die with the same tasks. Each task may have caused that, so they start one at a time.
func TestSuspectsHideNoOtherTaskBehindThem(t *testing.T) {
	bubble(t, 5, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
		require.NoError(t, err)
		runs := newRuns()
		long := func(n string) Handler[load] {
			return func(ctx context.Context, task *Task[load]) error {
				return runs.handler(n, time.Duration(task.Payload.N)*time.Hour)(ctx, task)
			}
		}
		_, stop := serve(t, nodes[1:2], Config{Mode: Volatile}, 200, long)
		defer stop()
		for range 200 {
			_, err := q.Submit(t.Context(), load{1})
			require.NoError(t, err)
		}
		pass(10 * time.Second)
		require.Equal(t, 200, runs.runningOn("n1"))
		nodes[1].kill()
		w.bury(nodes[1])
		_, stop = serve(t, nodes[2:3], Config{Mode: Volatile}, 200, long)
		defer stop()
		pass(10 * time.Second)
		require.Equal(t, 200, runs.runningOn("n2"))
		nodes[2].kill()
		w.bury(nodes[2])
		_, stop = serve(t, nodes[3:4], Config{Mode: Volatile}, 200, long)
		defer stop()
		pass(10 * time.Second)
		require.Equal(t, 200, runs.runningOn("n3"))
		nodes[3].kill()
		w.bury(nodes[3])
		_, stop = serve(t, nodes[4:], Config{Mode: Volatile}, 200, long)
		defer stop()
		pass(10 * time.Second)
		require.InDelta(t, 6, runs.runningOn("n4"), 5, "at most one a second")
		began := time.Now()
		id, err := q.Submit(t.Context(), load{0})
		require.NoError(t, err)
		_, err = q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Less(t, time.Since(began), 10*time.Second)
	})
}

func TestAFullOutboxStopsStealingUntilItIsTold(t *testing.T) {
	testsize.Medium(t)
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		runs := newRuns()
		_, stop := serve(t, nodes[1:], Config{Mode: Volatile}, 4, func(n string) Handler[load] { return runs.handler(n, 0) })
		defer stop()
		q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
		require.NoError(t, err)
		w.set(func() { w.slow = peermsg.MethodDone })
		const n = 3 * wantMaxOutbox
		began := time.Now()
		ids, err := q.SubmitAll(t.Context(), loads(n))
		require.NoError(t, err)
		for _, id := range ids {
			_, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
		}
		require.Equal(t, n, runs.count())
		require.Less(t, time.Since(began), 30*time.Second)
		runs.noAttemptTwice(t)
	})
}

// As Kubernetes does it: each new process has a new name.
func TestNodesThatAreGoneLeaveNothingBehind(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		runs := newRuns()
		serveOn := func(n *node) (*Queue[load], func()) {
			qs, stop := serve(t, []*node{n}, Config{Mode: Volatile}, 1, func(n string) Handler[load] { return runs.handler(n, 10*time.Millisecond) })
			return qs[0], stop
		}
		q, stop := serveOn(nodes[0])
		defer stop()
		for k := range 5 {
			n := w.node(fmt.Sprint("pod-", k), 1)
			other, stop := serveOn(n)
			for _, q := range []*Queue[load]{q, other} {
				for _, id := range submitAll(t, q, 20) {
					_, err := q.Wait(t.Context(), id)
					require.NoError(t, err)
				}
			}
			n.kill()
			stop()
			w.bury(n)
			pass(time.Second)
			w.set(func() { delete(w.peers, n.peer.name) })
			w.change()
		}
		pass(steal.GracePeriod + steal.ReviewInterval) // a late rumour may name one of them once more
		require.Positive(t, statsNow(t, q).Stolen, "vacuous")
		require.Zero(t, held(nodes[0], "jobs", "lanes"))
		require.Zero(t, held(nodes[0], "jobs", "Thief", "origins"))
	})
}

func TestAThiefThatMembershipNeverSawKeepsNothing(t *testing.T) {
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		q := openNamed(t, nodes[0], "jobs", Config{Mode: Volatile})
		submitAll(t, q, 4)
		ask := func(ask, ack uint64) []peermsg.Task {
			raw, err := nodes[0].peer.serve(t.Context(), peermsg.MethodSteal, "thief", 1, peermsg.Encode(&peermsg.StealRequest{Queue: "jobs", Seq: ask, Ack: ack, Want: 8}))
			require.NoError(t, err)
			var a peermsg.StealResponse
			require.NoError(t, peermsg.Decode(raw, &a))
			return a.Tasks
		}
		require.Len(t, ask(1, 0), 2)
		pass(steal.GracePeriod / 2)
		require.Equal(t, Stats{Ready: 2, Running: 2}, counts(statsNow(t, q)), "it may have found us first")
		pass(steal.GracePeriod + steal.ReviewInterval)
		require.Equal(t, Stats{Ready: 4}, counts(statsNow(t, q)))
		require.NotEmpty(t, ask(2, 1), "it lives after all")
	})
}
