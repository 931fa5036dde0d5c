package workqueue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// readClaims makes the worker read its claims, as after a lost event. The answer takes delay.
func (w *world) readClaims(delay time.Duration) {
	w.set(func() {
		w.lateRead = delay
		for _, s := range w.sessions {
			if s.fn != nil {
				s.events <- command.Event{}
			}
		}
	})
	pass(10 * time.Millisecond)
}

func TestAReadOfTheClaimsThatIsOvertakenUndoesNothing(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		runs := newRuns()
		qs, stop := serve(t, nodes, Config{}, 4, func(node string) Handler[load] { return runs.handler(node, 10*time.Second) })
		defer stop()
		q := qs[0]
		first := submitAll(t, q, 3)
		pass(time.Second)

		w.readClaims(time.Second) // the answer lists three claims, and a request for one more task
		submitAll(t, q, 2)
		pass(2 * time.Second)
		require.Equal(t, []int{4, 4}, []int{runs.startedOn("n0"), runs.runningOn("n0")}, "a claim that is newer than the answer is kept")
		require.NoError(t, q.Cancel(t.Context(), first[0], "make room"))
		pass(time.Second)
		require.Equal(t, 5, runs.startedOn("n0"), "the free worker asks again, although the answer says that it has asked")

		w.readClaims(time.Second)
		require.NoError(t, q.Cancel(t.Context(), first[1], "ended before the answer arrives"))
		w.set(func() { w.deaf = true })
		require.NoError(t, q.Cancel(t.Context(), first[2], "only a later read shows this"))
		w.readClaims(0)
		pass(2 * time.Second)
		require.Equal(t, []int{5, 2}, []int{runs.startedOn("n0"), runs.runningOn("n0")}, "the later read decides")
	})
}
