package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const refusalOfB = `the cluster is at version 2, but the build of node "b" supports only up to version 1: upgrade that node`

func TestANodeThatIsTooOldIsRefusedWhoeverDials(t *testing.T) {
	for _, dialer := range []string{"a", "b"} {
		synctest.Test(t, func(t *testing.T) {
			_, a, b, _ := memPair(t)
			a.Handle(ClassCommand, echo)
			b.Handle(ClassCommand, echo)
			a.SetVersions(2, 2)
			b.SetVersions(1, 1)
			from, to := a, "b"
			if dialer == "b" {
				from, to = b, "a"
			}
			_, err := ask(within(t, time.Minute), from, to, "hello")
			require.ErrorIs(t, err, errVersion)
			require.ErrorContains(t, err, refusalOfB)
			require.EqualError(t, b.TooOld(), refusalOfB)
			require.NoError(t, a.TooOld())
		})
	}
}

func TestRaisingTheVersionDisconnectsOnlyOlderPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, a, b, book := memPair(t)
		c := mem(t, net, "c", 1, "10.0.0.3:7000", book)
		a.Handle(ClassCommand, echo)
		b.SetVersions(1, 1)
		for _, from := range []*Transport{b, c} {
			_, err := ask(within(t, time.Minute), from, "a", "hello")
			require.NoError(t, err)
		}
		kept := a.current("c", ctl)

		a.SetVersions(2, 2)
		time.Sleep(time.Second)
		require.Nil(t, a.current("b", ctl))
		require.EqualError(t, b.TooOld(), refusalOfB)
		require.Same(t, kept, a.current("c", ctl))
		require.NoError(t, c.TooOld())
	})
}
