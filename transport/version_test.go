package transport

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

var refusalOfB = fmt.Sprintf(`the cluster is at version %d, but the build of node "b" supports only up to version %d: upgrade that node`,
	version.Newest, version.Oldest)

func TestANodeThatIsTooOldIsRefusedWhoeverDials(t *testing.T) {
	for _, dialer := range []string{"a", "b"} {
		synctest.Test(t, func(t *testing.T) {
			_, a, b, _ := memPair(t)
			a.Handle(ClassCommand, echo)
			b.Handle(ClassCommand, echo)
			a.SetVersions(version.Newest, version.Newest)
			b.SetVersions(version.First, version.Oldest)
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
		b.SetVersions(version.First, version.Oldest)
		for _, from := range []*Transport{b, c} {
			_, err := ask(within(t, time.Minute), from, "a", "hello")
			require.NoError(t, err)
		}
		kept := a.current("c", ctl)

		a.SetVersions(version.Newest, version.Newest)
		time.Sleep(time.Second)
		require.Nil(t, a.current("b", ctl))
		require.EqualError(t, b.TooOld(), refusalOfB)
		require.Same(t, kept, a.current("c", ctl))
		require.NoError(t, c.TooOld())
	})
}

func TestOnlyAMemberOfASkippedReleaseCountsAsAnOlderCluster(t *testing.T) {
	for _, client := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			_, a, b, _ := memPair(t)
			a.Handle(ClassCommand, echo)
			b.cfg.Client = client
			b.SetVersions(version.First, version.Oldest-1)
			_, err := ask(within(t, time.Second), b, "a", "hello")
			require.ErrorIs(t, err, errVersion)
			require.NoError(t, b.TooOld(), "its own cluster may go on")
			require.Equal(t, !client, a.OlderPeer() != nil)

			time.Sleep(olderPeerLife + time.Second)
			require.NoError(t, a.OlderPeer())
		})
	}
}
