package membership

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyALargeClusterSlowsDownWhileItIsShortOfCPU(t *testing.T) {
	w := newFakeWire()
	l := load{w}
	w.delay = busyDelay / 2
	require.Zero(t, l.backoff(300))
	w.delay = time.Second
	require.Zero(t, l.backoff(16))
	require.Equal(t, maxBackoff, l.backoff(300))
}

func TestAPingCanBeAnsweredWithoutMemberlist(t *testing.T) {
	from := process{incarnation{"a", 7}, netip.MustParseAddrPort("127.0.0.1:7946")}
	msg, _ := ping{to: process{incarnation{"b", 1}, from.addr}, seq: seqOurs + 4}.encode(from)
	ack, to := ackFor(msg)
	require.Equal(t, from, to)
	var answered uint32
	acksIn(ack, func(seq uint32) { answered = seq })
	require.Equal(t, uint32(seqOurs+4), answered)
	for size := range msg {
		ack, _ = ackFor(msg[:size])
		require.Nil(t, ack)
	}
}
