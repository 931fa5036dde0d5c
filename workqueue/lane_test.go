package workqueue

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// hands is an origin whose thief is the test.
func hands(t *testing.T, f func(v *volatile, ids []TaskID, ask func(ask, ack uint64, want int) *stealAnswer)) {
	withQueue(t, func(t *testing.T, v *volatile) {
		ids := fill(t, v, 4, taskSpec{})
		f(v, ids, func(ask, ack uint64, want int) *stealAnswer {
			raw := v.give("thief", 1, &stealRequest{queue: "jobs", ask: ask, ack: ack, want: want})
			if raw == nil {
				return nil
			}
			var a stealAnswer
			require.NoError(t, unpack(raw, &a))
			return &a
		})
	})
}

func numbers(a *stealAnswer) (n []uint64) {
	for _, t := range a.tasks {
		n = append(n, t.number)
	}
	return n
}

func TestACopyOfAnAskGetsACopyOfTheAnswer(t *testing.T) {
	hands(t, func(v *volatile, _ []TaskID, ask func(ask, ack uint64, want int) *stealAnswer) {
		first := ask(1, 0, 8)
		require.Equal(t, []uint64{1, 2}, numbers(first), "half")
		require.Equal(t, first, ask(1, 0, 8))
		require.Equal(t, 2, first.left)
		second := ask(2, first.seq, 8)
		require.Equal(t, []uint64{3}, numbers(second))
		require.Nil(t, ask(1, 0, 8), "late")
	})
}

func TestAChunkThatDidNotArriveIsTakenBack(t *testing.T) {
	hands(t, func(v *volatile, _ []TaskID, ask func(ask, ack uint64, want int) *stealAnswer) {
		lost := ask(1, 0, 8)
		none := ask(2, 0, 0)
		require.Empty(t, none.tasks)
		require.Equal(t, 4, none.left)
		v.settle("thief", &report{ends: []ended{{lost.tasks[0].number, lost.tasks[0].claim, verdict{end: done}}}})
		st, err := v.stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, Stats{Ready: 4}, byState(st), "a report from nowhere changes nothing")
		again := ask(3, none.seq, 8)
		require.Equal(t, []uint64{3, 4}, numbers(again))
		require.Equal(t, 1, again.tasks[0].attempt)
	})
}

func TestAReportOfAnEarlierHandOverChangesNothing(t *testing.T) {
	hands(t, func(v *volatile, ids []TaskID, ask func(ask, ack uint64, want int) *stealAnswer) {
		first := ask(1, 0, 1).tasks[0]
		back := &report{ends: []ended{{first.number, first.claim, verdict{end: snooze}}}}
		v.settle("thief", back)
		var second parcel
		for n := uint64(2); second.number != first.number; n++ {
			second = ask(n, n-1, 1).tasks[0]
		}
		require.Equal(t, first.attempt, second.attempt)
		require.NotEqual(t, first.claim, second.claim)
		v.settle("thief", back)
		v.settle("thief", &report{ends: []ended{{first.number, first.claim, verdict{end: dead, err: "late"}}}})
		v.settle("other", &report{ends: []ended{{second.number, second.claim, verdict{end: dead, err: "not his"}}}})
		v.settle("thief", &report{ends: []ended{{second.number, second.claim, verdict{end: done}}}})
		v.settle("thief", &report{ends: []ended{{second.number, second.claim, verdict{end: dead, err: "twice"}}}})
		r, err := v.wait(t.Context(), ids[first.number-1])
		require.NoError(t, err)
		require.Equal(t, Result{State: "done", Attempts: 1, Node: "thief"}, r)
	})
}

func TestAThiefOfAnOlderBootGetsNothing(t *testing.T) {
	hands(t, func(v *volatile, _ []TaskID, ask func(ask, ack uint64, want int) *stealAnswer) {
		require.Len(t, ask(1, 0, 1).tasks, 1)
		raw := v.give("thief", 2, &stealRequest{queue: "jobs", ask: 1, want: 1})
		var a stealAnswer
		require.NoError(t, unpack(raw, &a))
		require.Len(t, a.tasks, 1)
		require.Nil(t, ask(2, 1, 1), "from before its restart")
		st, err := v.stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, Stats{Ready: 3, Running: 1}, byState(st))
	})
}

// For the race detector: a cancellation has the lock of the task's shard, and not that of its lane.
func TestASuspectIsCancelledWhileItsThiefAsksForAnother(t *testing.T) {
	hands(t, func(v *volatile, ids []TaskID, ask func(ask, ack uint64, want int) *stealAnswer) {
		for number := uint64(1); number <= 4; number++ {
			v.shard(number).entry(number).record.suspect = true
		}
		require.Equal(t, []uint64{1}, numbers(ask(1, 0, 1)))
		cancelled := make(chan error)
		go func() { cancelled <- v.cancel(t.Context(), ids[0], "") }()
		a := ask(2, 1, 1)
		require.NoError(t, <-cancelled)
		require.Empty(t, a.tasks)
		require.Empty(t, ask(3, 1, 1).tasks, "its handler may still be at it")
	})
}

// Each new boot of the thief says that the one before has crashed.
func TestAThirdLossIsTheEndOfATaskUnlessItSharedTheFirst(t *testing.T) {
	for company, losses := range []int{3, 4} {
		hands(t, func(v *volatile, ids []TaskID, _ func(ask, ack uint64, want int) *stealAnswer) {
			steal := func(boot, want int) { v.give("thief", uint64(boot), &stealRequest{queue: "jobs", ask: 1, want: want}) }
			steal(1, 1+company)
			for _, id := range ids[1:] {
				require.NoError(t, v.cancel(t.Context(), id, ""))
			}
			for lost := 1; lost <= losses; lost++ {
				steal(1+lost, 1)
				s, err := v.stats(t.Context())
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
	hands(t, func(v *volatile, ids []TaskID, ask func(ask, ack uint64, want int) *stealAnswer) {
		l := v.lane("thief") // as give does, before it has the lane's lock
		l.mu.Lock()
		judged, given := make(chan struct{}), make(chan *stealAnswer)
		go func() { v.judge(l, Peer{}, false, time.Now()); close(judged) }()
		yieldFor(20_000)
		go func() { given <- ask(1, 0, 8) }()
		yieldFor(20_000)
		l.mu.Unlock()
		<-judged
		a := <-given
		t.Log("given:", numbers(a))
		for _, p := range a.tasks {
			v.settle("thief", &report{ends: []ended{{p.number, p.claim, verdict{end: done}}}})
		}
		for range 10 { // membership judges again and again
			time.Sleep(lookAgain)
			v.judgeAll(nil, time.Now())
		}
		st, err := v.stats(t.Context())
		require.NoError(t, err)
		require.Zero(t, st.Running, "tasks that nobody runs and nobody will ever end")
	})
}
