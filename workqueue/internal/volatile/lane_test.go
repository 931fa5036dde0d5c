package volatile

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam/queuehost"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/internal/peermsg"
	"github.com/clatter-go/clatter/workqueue/internal/steal"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// hands is an origin whose thief is the test.
func hands(t *testing.T, f func(v *Queue, ids []queuetype.TaskID, ask func(ask, ack uint64, want int) *peermsg.StealResponse)) {
	withQueue(t, func(t *testing.T, v *Queue) {
		ids := fill(t, v, 4, executor.Spec{})
		f(v, ids, func(ask, ack uint64, want int) *peermsg.StealResponse {
			raw := v.give("thief", 1, &peermsg.StealRequest{Queue: "jobs", Seq: ask, Ack: ack, Want: want})
			if raw == nil {
				return nil
			}
			var a peermsg.StealResponse
			require.NoError(t, peermsg.Decode(raw, &a))
			return &a
		})
	})
}

func numbers(a *peermsg.StealResponse) (n []uint64) {
	for _, t := range a.Tasks {
		n = append(n, t.Number)
	}
	return n
}

func TestACopyOfAnAskGetsACopyOfTheAnswer(t *testing.T) {
	hands(t, func(v *Queue, _ []queuetype.TaskID, ask func(ask, ack uint64, want int) *peermsg.StealResponse) {
		first := ask(1, 0, 8)
		require.Equal(t, []uint64{1, 2}, numbers(first), "half")
		require.Equal(t, first, ask(1, 0, 8))
		require.Equal(t, 2, first.Left)
		second := ask(2, first.Seq, 8)
		require.Equal(t, []uint64{3}, numbers(second))
		require.Nil(t, ask(1, 0, 8), "late")
	})
}

func TestAChunkThatDidNotArriveIsTakenBack(t *testing.T) {
	hands(t, func(v *Queue, _ []queuetype.TaskID, ask func(ask, ack uint64, want int) *peermsg.StealResponse) {
		lost := ask(1, 0, 8)
		none := ask(2, 0, 0)
		require.Empty(t, none.Tasks)
		require.Equal(t, 4, none.Left)
		v.settle("thief", &peermsg.Report{Ends: []peermsg.AttemptEnd{{Number: lost.Tasks[0].Number, Claim: lost.Tasks[0].Claim, Outcome: executor.Outcome{End: executor.Done}}}})
		st, err := v.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, queuetype.Stats{Ready: 4}, byState(st), "a report from nowhere changes nothing")
		again := ask(3, none.Seq, 8)
		require.Equal(t, []uint64{3, 4}, numbers(again))
		require.Equal(t, 1, again.Tasks[0].Attempt)
	})
}

func TestAReportOfAnEarlierHandOverChangesNothing(t *testing.T) {
	hands(t, func(v *Queue, ids []queuetype.TaskID, ask func(ask, ack uint64, want int) *peermsg.StealResponse) {
		first := ask(1, 0, 1).Tasks[0]
		back := &peermsg.Report{Ends: []peermsg.AttemptEnd{{Number: first.Number, Claim: first.Claim, Outcome: executor.Outcome{End: executor.Snooze}}}}
		v.settle("thief", back)
		var second peermsg.Task
		for n := uint64(2); second.Number != first.Number; n++ {
			second = ask(n, n-1, 1).Tasks[0]
		}
		require.Equal(t, first.Attempt, second.Attempt)
		require.NotEqual(t, first.Claim, second.Claim)
		v.settle("thief", back)
		v.settle("thief", &peermsg.Report{Ends: []peermsg.AttemptEnd{{Number: first.Number, Claim: first.Claim, Outcome: executor.Outcome{End: executor.Dead, Err: "late"}}}})
		v.settle("other", &peermsg.Report{Ends: []peermsg.AttemptEnd{{Number: second.Number, Claim: second.Claim, Outcome: executor.Outcome{End: executor.Dead, Err: "not his"}}}})
		v.settle("thief", &peermsg.Report{Ends: []peermsg.AttemptEnd{{Number: second.Number, Claim: second.Claim, Outcome: executor.Outcome{End: executor.Done}}}})
		v.settle("thief", &peermsg.Report{Ends: []peermsg.AttemptEnd{{Number: second.Number, Claim: second.Claim, Outcome: executor.Outcome{End: executor.Dead, Err: "twice"}}}})
		r, err := v.Wait(t.Context(), ids[first.Number-1])
		require.NoError(t, err)
		require.Equal(t, queuetype.Result{State: "done", Attempts: 1, Node: "thief"}, r)
	})
}

func TestAThiefOfAnOlderBootGetsNothing(t *testing.T) {
	hands(t, func(v *Queue, _ []queuetype.TaskID, ask func(ask, ack uint64, want int) *peermsg.StealResponse) {
		require.Len(t, ask(1, 0, 1).Tasks, 1)
		raw := v.give("thief", 2, &peermsg.StealRequest{Queue: "jobs", Seq: 1, Want: 1})
		var a peermsg.StealResponse
		require.NoError(t, peermsg.Decode(raw, &a))
		require.Len(t, a.Tasks, 1)
		require.Nil(t, ask(2, 1, 1), "from before its restart")
		st, err := v.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, queuetype.Stats{Ready: 3, Running: 1}, byState(st))
	})
}

// For the race detector: a cancellation has the lock of the task's shard, and not that of its lane.
func TestASuspectIsCancelledWhileItsThiefAsksForAnother(t *testing.T) {
	hands(t, func(v *Queue, ids []queuetype.TaskID, ask func(ask, ack uint64, want int) *peermsg.StealResponse) {
		for number := uint64(1); number <= 4; number++ {
			r := v.shard(number).entry(number).record
			r.lost, r.suspect = true, true
		}
		require.Equal(t, []uint64{1}, numbers(ask(1, 0, 1)))
		cancelled := make(chan error)
		go func() { cancelled <- v.Cancel(t.Context(), ids[0], "") }()
		a := ask(2, 1, 1)
		require.NoError(t, <-cancelled)
		require.Empty(t, a.Tasks)
		require.Empty(t, ask(3, 1, 1).Tasks, "its handler may still be at it")
	})
}

// Each new boot of the thief says that the one before has crashed.
func TestAThirdLossIsTheEndOfATaskUnlessItSharedTheFirst(t *testing.T) {
	for company, losses := range []int{3, 4} {
		hands(t, func(v *Queue, ids []queuetype.TaskID, _ func(ask, ack uint64, want int) *peermsg.StealResponse) {
			steal := func(boot, want int) {
				v.give("thief", uint64(boot), &peermsg.StealRequest{Queue: "jobs", Seq: 1, Want: want})
			}
			steal(1, 1+company)
			for _, id := range ids[1:] {
				require.NoError(t, v.Cancel(t.Context(), id, ""))
			}
			for lost := 1; lost <= losses; lost++ {
				steal(1+lost, 1)
				s, err := v.Stats(t.Context())
				require.NoError(t, err)
				require.Equal(t, lost == losses, s.Dead == 1, "after %d losses", lost)
			}
		})
	}
}

func yieldFor(n int) {
	for range n {
		runtime.Gosched()
	}
}

// Membership does not know the thief yet, and judges at the moment of its first ask.
func TestAnAskThatMeetsItsJudgeLosesNoTask(t *testing.T) {
	hands(t, func(v *Queue, ids []queuetype.TaskID, ask func(ask, ack uint64, want int) *peermsg.StealResponse) {
		l := v.lane("thief") // as give does, before it has the lane's lock
		l.mu.Lock()
		judged, given := make(chan struct{}), make(chan *peermsg.StealResponse)
		go func() { v.judge(l, queuehost.Peer{}, false, time.Now()); close(judged) }()
		yieldFor(20_000)
		go func() { given <- ask(1, 0, 8) }()
		yieldFor(20_000)
		l.mu.Unlock()
		<-judged
		a := <-given
		t.Log("given:", numbers(a))
		for _, p := range a.Tasks {
			v.settle("thief", &peermsg.Report{Ends: []peermsg.AttemptEnd{{Number: p.Number, Claim: p.Claim, Outcome: executor.Outcome{End: executor.Done}}}})
		}
		for i := range time.Duration(10) { // membership judges again and again
			v.ReviewPeers(nil, time.Now().Add((i+1)*steal.ReviewInterval))
		}
		st, err := v.Stats(t.Context())
		require.NoError(t, err)
		require.Zero(t, st.Running, "tasks that nobody runs and nobody will ever end")
	})
}
