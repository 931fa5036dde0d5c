package membership

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/netns"
)

func TestAMissingRouteNamesTheWaysOut(t *testing.T) {
	netns.Run(t, func(t *testing.T) {
		// The namespace routes multicast only, so a unicast address stands in for the group.
		_, err := addrTowards(&net.UDPAddr{IP: net.IPv4(203, 0, 113, 1), Port: lanGroup.Port})
		require.ErrorIs(t, err, syscall.ENETUNREACH)
		for _, advice := range []string{"set Advertise", "add a default route", "replace lan:// in Join"} {
			require.ErrorContains(t, err, advice)
		}
	})
}
