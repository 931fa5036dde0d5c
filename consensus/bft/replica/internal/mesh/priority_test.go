package mesh

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnUrgentFrameOvertakesABacklog(t *testing.T) {
	conn, _ := net.Pipe()
	l := newLink(t.Context(), Peer{}, tls.Client(conn, nil), &Config{Priority: func(f Frame) Priority { return Priority(f.Kind) }})
	for _, p := range []Priority{Bulk, Normal, Normal} {
		l.Send(Frame{Kind: byte(p), Body: make([]byte, writeBytes)})
	}
	require.EqualValues(t, Normal, l.take(nil)[0])
	l.Send(Frame{Kind: byte(Urgent)})
	require.EqualValues(t, Urgent, l.take(nil)[0])
	l.AwaitNormal()
	require.EqualValues(t, Bulk, l.take(nil)[0])
	require.Zero(t, l.queued)
}
