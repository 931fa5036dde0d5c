//go:build unix

package replica_test

import (
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestCloseLeavesNoGoroutineAndNoSignalHandler(t *testing.T) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	before := goleak.IgnoreCurrent()
	r, err := start(t, config(t))
	require.NoError(t, err)
	require.NoError(t, r.Close())
	// Some of CometBFT's and LevelDB's goroutines notice only when they next wake.
	for deadline := time.Now().Add(time.Minute); goleak.Find(before) != nil; {
		require.False(t, time.Now().After(deadline), goleak.Find(before))
	}
	for range 2 { // the second arrives only after all subscribers have had the first
		require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
		<-hangups
	}
}
