package tasktable

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

// deadLane makes n tasks of one order key, which have died with the group that they were to run after.
func deadLane(tb testing.TB, n int) (r *rig, redrive func()) {
	r = newRig(tb)
	s := r.open()
	r.do(s, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{Opens: true}}})
	q := r.queues["q"]
	after := []command.TaskID{r.tasks.ID(q.all.Last)}
	for range n {
		r.do(s, command.OpSubmit, &command.Submit{Queue: "q", Tasks: []command.TaskSpec{{OrderKey: "k", After: after}}})
	}
	for range n { // a step fails only so many tasks
		a := r.step(abandonAfter)
		r.Due(a)
		r.Settle(a)
	}
	require.EqualValues(tb, n+1, q.deadLetters())

	return r, func() {
		for left := q.deadLetters(); left > 0; left = q.deadLetters() {
			r.do(s, command.OpSweep, &command.Sweep{Queue: "q", Filter: command.TaskFilter{States: 1 << command.StateDead}})
			require.Less(tb, q.deadLetters(), left)
		}
	}
}

func TestRedriveOfLaneTakesLinearWork(t *testing.T) {
	t.Parallel()
	const n = 500
	r, redrive := deadLane(t, n)
	redrive()
	require.LessOrEqual(t, r.laneSteps, uint64(4*n))
}

func BenchmarkRedriveLane(b *testing.B) {
	for _, n := range []int{1000, 8000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				_, redrive := deadLane(b, n)
				b.StartTimer()
				redrive()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/task")
		})
	}
}
