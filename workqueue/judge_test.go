package workqueue

import (
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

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
		pass(10 * time.Minute) // membership judges again and again
		st, err := v.stats(t.Context())
		require.NoError(t, err)
		require.Zero(t, st.Running, "tasks that nobody runs and nobody will ever end")
	})
}
