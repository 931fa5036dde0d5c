//go:build unix

package replica_test

import (
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheHostCanHandleSIGHUPAfterClose(t *testing.T) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	r, err := start(t, config(t))
	require.NoError(t, err)
	require.NoError(t, r.Close())
	for range 2 { // the second arrives only after all subscribers have had the first
		require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
		<-hangups
	}
}
