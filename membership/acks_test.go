package membership

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyARecentAckProvesThatPacketsPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var acks recentAcks
		peer := netip.MustParseAddrPort("127.0.0.1:1")
		acks.note([]byte{wirePing}, peer)
		require.False(t, acks.has(peer))
		acks.note([]byte{wireAck}, peer)
		time.Sleep(ackMemory)
		require.True(t, acks.has(peer))
		time.Sleep(ackMemory)
		require.False(t, acks.has(peer))
	})
}

func TestASlowPeerIsNotLoggedAsAFaultOfTheNetwork(t *testing.T) {
	var out strings.Builder
	l := newLogs(slog.New(slog.NewTextHandler(&out, nil)))
	l.onlySlow = func(peer string) bool { return peer == "n1#1" }
	l.pass(t.Context(), parseLine("[WARN] memberlist: Was able to connect to n1#1 over TCP but UDP probes failed"), map[string]int{})
	require.Equal(t, slog.LevelDebug, parseLine("[ERR] memberlist: Failed to send ack: stream was reset by the peer, which has stopped waiting").level)
	require.Empty(t, out.String())
}
