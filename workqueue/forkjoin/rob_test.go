package forkjoin

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// A ring that is empty has no room yet for what a thief is still copying out of it: who robs
// somebody at that moment must keep all the same what it has taken.
func TestWhatWasStolenIsKeptWhileAThiefEmptiesTheRing(t *testing.T) {
	testsize.Large(t)
	const all = ringSize - 24
	p := &Pool{}
	run := &run{}
	fill := func(w *Worker) {
		for range all {
			require.True(t, w.ring.Push(task{run: run}))
		}
	}
	for range 300 {
		poor, rich, thief := newWorker(p, 0), newWorker(p, 1), newWorker(p, 2)
		fill(poor)
		fill(rich)
		var copying sync.WaitGroup
		copying.Go(func() { poor.ring.Steal(thief.loot[:]) })
		for poor.ring.Len() == all { // until it has claimed its half
		}
		for poor.ring.Len() > 0 {
			poor.ring.Steal(poor.loot[:])
		}
		require.NotNil(t, poor.rob(rich).run)
		copying.Wait()
		kept := 1
		for _, ok := poor.ring.Pop(); ok; _, ok = poor.ring.Pop() {
			kept++
		}
		require.Equal(t, all/2, kept)
	}
}
