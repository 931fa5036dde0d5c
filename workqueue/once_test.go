package workqueue

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// Nodes are taken for dead, die, leave and start anew while messages are lost.
func TestAtMostOnceHoldsWhateverFails(t *testing.T) {
	testsize.Large(t)
	lost := 0
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble(t, 4, func(t *testing.T, w *world, nodes []*node) {
				for range seed {
					w.random.Uint64()
				}
				w.set(func() { w.lossy, w.doubled, w.jitter = 0.02, 0.2, 5*time.Millisecond })
				cfg := Config{Mode: Volatile, AtMostOnce: true}
				runs := newRuns()
				h := func(n string) Handler[load] { return runs.handler(n, 50*time.Millisecond) }
				_, stop := serve(t, nodes[1:], cfg, 3, h)
				defer stop()
				q, err := Open[load](nodes[0], "jobs", cfg)
				require.NoError(t, err)
				ids := submitAll(t, q, 400)
				pass(500 * time.Millisecond)
				w.bury(nodes[1])
				w.bury(nodes[0])
				pass(500 * time.Millisecond)
				w.set(func() { nodes[0].peer.alive, nodes[1].peer.alive = true, true })
				w.change()
				pass(300 * time.Millisecond)
				nodes[2].kill()
				again := w.node("n2", 2)
				defer func() { require.NoError(t, again.Close()) }()
				_, stop2 := serve(t, []*node{again}, cfg, 3, h)
				defer stop2()
				require.NoError(t, nodes[3].Drain(t.Context()))
				w.set(func() { w.lossy, w.doubled = 0, 0 })

				for _, id := range ids {
					r, err := q.Wait(t.Context(), id)
					require.NoError(t, err)
					require.Equal(t, 1, r.Attempts)
					if r.State == "dead" {
						require.Contains(t, r.Err, "may have run")
						lost++
						continue
					}
					require.Equal(t, "done", r.State)
				}
				seen := map[int]int{}
				for at, n := range runs.tries {
					seen[at[0]] += n
				}
				for n, starts := range seen {
					require.Equal(t, 1, starts, "starts of task %d", n)
				}
			})
		})
	}
	require.Positive(t, lost, "vacuous")
}

func TestAHandlerThatIsCutOffByALeaveIsNotRunTwice(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		cfg := Config{Mode: Volatile, AtMostOnce: true}
		runs := newRuns()
		h := func(n string) Handler[load] { return runs.handler(n, time.Hour) }
		_, stop := serve(t, nodes[1:], cfg, 2, h)
		defer stop()
		q, err := Open[load](nodes[0], "jobs", cfg)
		require.NoError(t, err)
		id, err := q.Submit(t.Context(), load{1})
		require.NoError(t, err)
		pass(time.Second)
		require.NoError(t, nodes[1].Drain(t.Context()))
		r, err := q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, Result{State: "dead", Err: ErrDraining.Error(), Attempts: 1, Node: "n1"}, r)
	})
}

// The answer to its ask is on its way when the thief leaves.
func TestATaskThatMeetsALeavingThiefIsNotLostWithIt(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		cfg := Config{Mode: Volatile, AtMostOnce: true}
		runs := newRuns()
		_, stop := serve(t, nodes[1:], cfg, 1, func(n string) Handler[load] { return runs.handler(n, time.Second) })
		defer stop()
		pass(65 * time.Second) // it renews its lifeline every ten
		w.set(func() { w.trip = 100 * time.Millisecond })
		q, err := Open[load](nodes[0], "jobs", cfg)
		require.NoError(t, err)
		id, err := q.Submit(t.Context(), load{1})
		require.NoError(t, err)
		pass(250 * time.Millisecond)
		s, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, Stats{Running: 1}, counts(s), "vacuous: it was not given away")
		require.NoError(t, nodes[1].Drain(t.Context()))
		nodes[1].kill()
		w.bury(nodes[1])
		_, stop = serve(t, nodes[:1], cfg, 1, func(n string) Handler[load] { return runs.handler(n, time.Second) })
		defer stop()
		r, err := q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, []any{"done", 1}, []any{r.State, r.Attempts}, r.Err)
	})
}
