package lag

import (
	"context"
	"os/exec"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func runningInRealTime(t *testing.T) *Meter {
	t.Helper()
	m := NewMeter()
	var wg sync.WaitGroup
	wg.Go(func() { m.Run(t.Context(), nil) })
	t.Cleanup(wg.Wait)
	require.Eventually(t, func() bool { return m.due.Load() != 0 }, time.Minute, time.Millisecond)
	return m
}

// A CPU quota and a crowded kernel keep the whole process from running, while its run queue is empty.
func TestTimeInWhichTheKernelDoesNotRunTheProcessIsADelay(t *testing.T) {
	m := runningInRealTime(t)
	require.NoError(t, exec.CommandContext(t.Context(), "sh", "-c", "kill -STOP $PPID; sleep 0.6; kill -CONT $PPID").Run())
	require.Greater(t, m.Longest(), 2*interval)
}

func TestGoroutinesThatComputeAreADelayAndALongRunQueue(t *testing.T) {
	testsize.LargeRaced(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	m := runningInRealTime(t)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for range 8 {
		wg.Go(func() {
			for ctx.Err() == nil { //nolint:revive // The empty loop is the computation.
			}
		})
	}
	require.Eventually(t, func() bool { return Queued() && m.Typical() > 0 }, time.Minute, interval)
}
