package node

import (
	"errors"
	"log/slog"
	"net/netip"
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
