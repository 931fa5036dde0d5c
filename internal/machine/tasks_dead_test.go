package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func (r *timedRig) trySubmit(queue string, size int) command.Result {
	return r.do(command.OpSubmit, &command.Submit{Queue: queue, Tasks: []command.TaskSpec{{Payload: make([]byte, size)}}})
}

func TestDeadTasksCountAgainstTheLimitsThatAdmittedThem(t *testing.T) {
	for name, c := range map[string]struct {
		maxReady   uint64
		limit, own command.Bounds // own is the limit on dead tasks that replaces the rule
		refused    string
	}{
		"MaxReady":            {3, command.Bounds{}, command.Bounds{Dead: 2}, "q"},
		"queue_pending_bytes": {0, command.Bounds{Pending: 3500}, command.Bounds{AllDead: 3000}, "q"},
		"pending_bytes":       {0, command.Bounds{Ledger: 4500}, command.Bounds{AllDead: 3000}, "other"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTimedRig(t, version.KeptDeadTasks)
			r.do(command.OpBounds, &c.limit)
			r.do(command.OpQueue, &command.QueueSettings{Queue: "q", MaxReady: c.maxReady})
			var dead []command.TaskID
			for range 3 {
				dead = append(dead, r.ran("q", command.TaskSpec{Payload: make([]byte, 1000)}, command.EndDead))
			}
			res := r.trySubmit(c.refused, 1000)
			require.Equal(t, command.Full, res.Code)
			require.Contains(t, string(res.Body), `queue "q" has 3: free them with 'clatter tasks redrive`)

			require.EqualValues(t, 1, r.redrive("q", dead[2]).Done, "a full queue can be redriven")
			r.finish(dead[2], command.End{How: command.EndDead})

			r.do(command.OpBounds, &c.own)
			require.Equal(t, []string{"forgotten", "dead", "dead"}, r.states(dead...))
			require.Equal(t, command.OK, r.trySubmit(c.refused, 1000).Code)
		})
	}
}

func TestExpiredTasksAndThoseOfVersion8RefuseNothing(t *testing.T) {
	for _, v := range []uint64{version.KeptDeadTasks - 1, version.KeptDeadTasks} {
		r := newTimedRig(t, v)
		r.do(command.OpQueue, &command.QueueSettings{Queue: "q", MaxReady: 1})
		if v < version.KeptDeadTasks {
			r.ran("q", command.TaskSpec{}, command.EndDead)
		}
		r.submit("q", command.TaskSpec{Deadline: 1})
		r.pass(time.Second)
		require.EqualValues(t, 1, r.stats("q").Expired)
		require.Equal(t, command.OK, r.trySubmit("q", 0).Code)
	}
}

func TestAnUpgradeLiftsOnlyTheDefaultLimitsOnDeadTasks(t *testing.T) {
	r := newTimedRig(t, version.KeptDeadTasks-1)
	r.do(command.OpBounds, &command.Bounds{Dead: 500})
	r.apply(command.Cmd{Op: command.OpVersion, Headroom: command.OperatorHeadroom}, &command.SetVersion{To: version.KeptDeadTasks})
	require.Equal(t, [2]uint64{500, 1 << 40}, [2]uint64{r.m.limit.Dead, r.m.limit.AllDead})
}

func TestARefusalForMemoryNamesTheQueueWithTheMostDeadTasks(t *testing.T) {
	r := newTimedRig(t, version.KeptDeadTasks)
	r.ran("few", command.TaskSpec{}, command.EndDead)
	r.ran("many", command.TaskSpec{Payload: make([]byte, 100_000)}, command.EndDead)
	r.do(command.OpBounds, &command.Bounds{Memory: 128 << 10})
	res := r.trySubmit("few", 1000)
	require.Equal(t, command.BoundMemory, res.Bound)
	require.Contains(t, string(res.Body), `queue "many" has 1`)
}

func TestStatsSayHowFarALimitHasCutTheRetention(t *testing.T) {
	for _, b := range []command.Bounds{{Finished: 2}, poolsFor(t, 2)} {
		r := newTimedRig(t, version.CutRetentions)
		r.do(command.OpBounds, &command.Bounds{Finished: b.Finished, AllKept: b.AllKept})
		for range 3 {
			require.Zero(t, r.stats("q").KeptFor)
			r.ran("q", command.TaskSpec{}, command.EndDone)
			r.pass(time.Minute)
		}
		require.EqualValues(t, 3*time.Minute, r.stats("q").KeptFor)
		r.pass(time.Hour)
		require.Zero(t, r.stats("q").KeptFor, "the dropped task would be gone by now")
	}
}
