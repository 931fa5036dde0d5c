package node

import (
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/netns"
)

func TestAddressesAreBroughtIntoTheirPlainForm(t *testing.T) {
	for _, c := range []struct{ listen, advertise, wantListen, wantAdvertise string }{
		{" '127.0.0.1:1'\r\n", " ", "127.0.0.1:1", ""},
		{`""`, "", "127.0.0.1:0", ""},
		{"*:1", "10.0.0.1", ":1", "10.0.0.1:1"},
		{"[::]:1", "fd00::1", "[::]:1", "[fd00::1]:1"},
		{":1", `":2"`, ":1", ":2"},
	} {
		cfg := Config{Listen: c.listen, Advertise: c.advertise, Secret: hexSecret}.withDefaults()
		require.NoError(t, cfg.check(), c)
		require.Equal(t, [2]string{c.wantListen, c.wantAdvertise}, [2]string{cfg.Listen, cfg.Advertise})
	}
	padded := Config{Listen: "127.0.0.1:1 ", Join: []string{" 127.0.0.1:1,"}, Expect: 1}.withDefaults()
	require.NoError(t, errors.Join(padded.check(), padded.checkFounding()), "its only seed is itself")
}

func TestAnEmptyJoinNeverMakesAJoiningNodeBootstrap(t *testing.T) {
	local := Config{Join: []string{""}}.withDefaults()
	require.NoError(t, local.check())
	require.Equal(t, 1, local.Expect)

	server := Config{Listen: ":7946", Join: []string{" "}, Secret: hexSecret}.withDefaults()
	require.ErrorContains(t, server.check(), "config: Join: all elements are empty")
}

func TestTheAdvertisedAddressIsDerived(t *testing.T) {
	routes := map[string]string{"10.0.0.2": "10.0.0.1", "172.17.0.2": "172.17.0.1", "fd00::2": "fd00::1", "127.0.0.1": "127.0.0.1"}
	const machine = "127.0.0.1 ::1 fe80::1 10.0.0.1 172.17.0.1 fd00::1"
	for _, c := range []struct {
		addrChoice
		own, seeds, primary, want string
	}{
		{own: machine, seeds: "172.17.0.2:1", primary: "10.0.0.1", want: "172.17.0.1"},
		{own: machine, seeds: "10.0.0.1:7946 172.17.0.2:1", want: "10.0.0.1"},
		{own: machine, seeds: "10.0.0.2:1 172.17.0.2:1", want: "the seeds are reached from several addresses, [10.0.0.1 172.17.0.1]"},
		{own: machine, seeds: "10.0.0.2:1 [fd00::2]:1", want: "10.0.0.1"},
		{own: machine, seeds: "10.0.0.2:1 [fd00::2]:1", addrChoice: addrChoice{preferIPv6: true}, want: "fd00::1"},
		{own: machine, seeds: "[fd00::2]:1", want: "fd00::1"},
		{own: machine, seeds: "127.0.0.1:1", addrChoice: addrChoice{oneMachine: true}, want: "127.0.0.1"},
		{own: machine, seeds: "127.0.0.1:7946", primary: "10.0.0.1", want: "10.0.0.1"},
		{own: machine, want: "this machine has several addresses, [10.0.0.1 172.17.0.1]"},
		{own: "127.0.0.1 fe80::1 10.0.0.1", want: "10.0.0.1"},
		{own: "127.0.0.1 ::1", want: "127.0.0.1"},
		{own: "127.0.0.1 ::1", addrChoice: addrChoice{remote: true}, want: "this machine has no address that other machines can reach"},
	} {
		choice := c.addrChoice
		choice.port = 7946
		for _, ip := range strings.Fields(c.own) {
			choice.own = append(choice.own, netip.MustParseAddr(ip))
		}
		for _, seed := range strings.Fields(c.seeds) {
			choice.seeds = append(choice.seeds, netip.MustParseAddrPort(seed))
		}
		choice.sourceFor = func(to netip.AddrPort) (netip.Addr, error) { return netip.ParseAddr(routes[to.Addr().String()]) }
		choice.primary = func() (netip.Addr, error) { return netip.ParseAddr(c.primary) }
		if ip, err := choice.choose(); err != nil {
			require.EqualError(t, err, c.want)
		} else {
			require.Equal(t, c.want, ip.String(), c.seeds)
		}
	}
}

func TestNodesOnWildcardAddressesFormACluster(t *testing.T) {
	netns.Run(t, func(t *testing.T) {
		seed := netns.Addr.String() + ":7946"
		for _, cfg := range []Config{{Listen: ":7946", Expect: 1, Dir: t.TempDir()}, {Listen: "0.0.0.0:0"}} {
			cfg.Join, cfg.Secret, cfg.Logger = []string{seed}, hexSecret, slog.New(slog.DiscardHandler)
			n, err := Start(t.Context(), cfg)
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, n.Close()) })
			require.Equal(t, netns.Addr, netip.MustParseAddrPort(n.Addr()).Addr())
			require.NoError(t, n.Ready(t.Context()))
		}
	})
}
