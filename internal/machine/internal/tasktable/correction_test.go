package tasktable

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestOneStepStoresTheClockCorrectionsOfAtMostItsBudget(t *testing.T) {
	const n, budget, hour = 100, 10, 3600 * second
	r := newRig(t)
	submit := &command.Submit{Queue: "q"}
	for i := range n {
		submit.Tasks = append(submit.Tasks, command.TaskSpec{Delay: hour, Unique: fmt.Sprint(i), Window: hour})
	}
	r.do(r.open(), command.OpSubmit, submit)
	r.CorrectClock(command.TaskID(r.shared.IDs), hour, 0)

	for left := n - budget; left >= 0; left -= budget {
		a := r.step(hour)
		a.Allowed = budget
		r.Due(a)
		var alarms, windows int
		for x := range r.tasks.All() {
			if r.tasks.Alarm(x) == hour {
				alarms++
			}
		}
		for u := range r.queues["q"].uniques.All() {
			if u.Until == hour {
				windows++
			}
		}
		require.Equal(t, [2]int{left, left}, [2]int{alarms, windows})
	}
	next, _ := r.Next()
	require.EqualValues(t, uint64(2*hour), next)
	require.NoError(t, r.Check(command.TaskID(r.shared.IDs), hour))
}
