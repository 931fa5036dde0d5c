package transport

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/clatter-go/clatter/internal/test/kit/netns"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func TestAnswersFollowTheRouteBack(t *testing.T) {
	testsize.Medium(t)
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("needs ip")
	}
	netns.Run(t, func(t *testing.T) {
		book := &pages{}
		// host configures the namespace of this thread, and starts a node on a wildcard socket in it.
		host := func(name, ip, script string) *Transport {
			const settings = `cd /proc/sys/net/ipv4/conf/all; echo 2 >rp_filter; echo 1 >arp_ignore; echo 2 >arp_announce; ip link set lo up; `
			out, err := exec.Command("sh", "-ec", settings+"ip address add "+ip+" dev lo; "+script).CombinedOutput()
			require.NoError(t, err, "%s", out)
			conn, err := net.ListenPacket("udp", ":7946")
			require.NoError(t, err)
			cfg := config(conn, name, 1)
			cfg.Advertise = netip.MustParseAddrPort(ip + ":7946")
			return start(t, cfg, book)
		}
		if unix.Access("/proc/sys/net/ipv4/conf/all/rp_filter", unix.W_OK) != nil {
			t.Skip("/proc/sys is read-only")
		}
		runtime.LockOSThread() // the thread ends with the test
		first, err := os.Open("/proc/thread-self/ns/net")
		require.NoError(t, err)
		defer func() { require.NoError(t, first.Close()) }()

		require.NoError(t, unix.Unshare(unix.CLONE_NEWNET))
		b := host("b", "198.51.100.2", fmt.Sprintf(`for i in 0 1; do
			ip link add eth$i type veth peer name eth$i netns /proc/%d/fd/%d
			ip address add 10.0.$i.2/24 dev eth$i; ip link set eth$i up
		done; ip route add default via 10.0.1.1`, os.Getpid(), first.Fd()))
		require.NoError(t, unix.Setns(int(first.Fd()), unix.CLONE_NEWNET))
		a := host("a", "198.51.100.1", `for i in 0 1; do
			ip address add 10.0.$i.1/24 dev eth$i; ip link set eth$i up
		done; ip route add default via 10.0.0.2 src 198.51.100.1`)

		ctx := within(t, 30*time.Second)
		for a.Probe(ctx, b.Self().Name) != nil { // links take a moment to come up
			require.NoError(t, ctx.Err())
		}
	})
}

func TestOnlyLinkLocalAnswersKeepTheirInterface(t *testing.T) {
	for text, want := range map[string]int32{"192.0.2.1": 0, "2001:db8::1": 0, "169.254.1.1": 7, "fe80::1": 7} {
		ip := netip.MustParseAddr(text)
		control := func(index int32) []byte {
			if ip.Is4() {
				return unix.PktInfo4(&unix.Inet4Pktinfo{Ifindex: index, Spec_dst: ip.As4()})
			}
			return unix.PktInfo6(&unix.Inet6Pktinfo{Ifindex: uint32(index), Addr: ip.As16()})
		}
		got := control(7)
		followRoutes(got, &net.UDPAddr{IP: ip.Next().AsSlice()})
		require.Equal(t, control(want), got, text)
	}
}
