package netns_test

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/netns"
)

func TestOnlyLoopbackIsUpInTheNamespace(t *testing.T) {
	netns.Run(t, func(t *testing.T) {
		all, err := net.Interfaces()
		require.NoError(t, err)
		var up []string
		for _, i := range all {
			if i.Flags&net.FlagUp != 0 {
				up = append(up, i.Name)
			}
		}
		require.Equal(t, []string{"lo"}, up)
		conn, err := net.ListenPacket("udp4", net.JoinHostPort(netns.Addr.String(), "0"))
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	})
}
