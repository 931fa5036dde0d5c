package voter

import (
	"context"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

// batchOfLooks returns 1000 readings that call fn with their position.
func batchOfLooks(caller context.Context, fn func(i int)) (batch []*reading) {
	for i := range 1000 {
		batch = append(batch, &reading{caller: caller, look: func(*machine.Machine) { fn(i) }, done: make(chan error, 1)})
	}
	return batch
}

func TestABatchOfReadsDoesNotHoldUpApplying(t *testing.T) {
	v := &Voter{machine: machine.New()}
	var applier sync.WaitGroup
	read, readBeforeApply := 0, 0
	v.runReadings(t.Context(), batchOfLooks(t.Context(), func(i int) {
		read++
		if i > 0 {
			return
		}
		applier.Go(func() {
			v.mu.Lock()
			defer v.mu.Unlock()
			readBeforeApply = read
		})
		for v.mu.TryRLock() { // until the applier waits
			v.mu.RUnlock()
			runtime.Gosched()
		}
	}))
	applier.Wait()
	require.Equal(t, 1000, read)
	require.LessOrEqual(t, readBeforeApply, sliceReadings)
}

func TestABatchOfReadsDoesNotHoldUpClose(t *testing.T) {
	v := &Voter{machine: machine.New()}
	ctx, closeVoter := context.WithCancel(t.Context())
	defer closeVoter()
	read := 0
	v.runReadings(ctx, batchOfLooks(t.Context(), func(int) {
		read++
		closeVoter()
	}))
	require.LessOrEqual(t, read, sliceReadings)
}

func TestAReadWhoseCallerHasGivenUpIsNotMade(t *testing.T) {
	v := &Voter{machine: machine.New()}
	caller, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	read := 0
	batch := batchOfLooks(caller, func(int) {
		read++
		giveUp()
	})
	v.runReadings(t.Context(), batch)
	require.Equal(t, 1, read)
	require.ErrorIs(t, <-batch[999].done, context.Canceled)
}
