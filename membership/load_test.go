package membership

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyALargeClusterSlowsDownWhileItIsShortOfCPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l load
		l.record(busyDelay/2, time.Now())
		require.Zero(t, l.backoff(300))
		l.record(time.Second, time.Now())
		require.Zero(t, l.backoff(16))
		require.Equal(t, maxBackoff, l.backoff(300))
		time.Sleep(2 * loadMemory)
		require.Zero(t, l.backoff(300))
	})
}
