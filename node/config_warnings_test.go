package node

import (
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPathsMeantForAShellAreLogged(t *testing.T) {
	for path, want := range map[string]bool{"/data ": true, "/data\r\n": true, `"/data"`: true, "~/data": true, "": false, "/my data": false, "~data": false} {
		var log strings.Builder
		c := Config{Dir: path, SecretFile: path, Logger: slog.New(slog.NewTextHandler(&log, nil))}
		c.warnOfLiteralPaths()
		require.Equal(t, want, strings.Contains(log.String(), "Dir is used literally"), path)
		require.Equal(t, want, strings.Contains(log.String(), "SecretFile is used literally"), path)
	}
}

func TestAnAdvertiseThatMissesTheSocketIsLogged(t *testing.T) {
	for _, x := range [][3]string{
		{"127.0.0.1:1", "[::1]:1", "another IP version"}, {"[::1]:1", "127.0.0.1:1", "another IP version"}, {"127.0.0.1:1", "127.0.0.1:2", "another port"},
		{"127.0.0.1:1", "127.0.0.1:1", ""}, {"[::]:1", "127.0.0.1:2", ""}, {"127.0.0.1:1", "127.0.0.2:2", ""},
	} {
		var log strings.Builder
		c := Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		c.warnOfUnheardAdvertise(net.UDPAddrFromAddrPort(netip.MustParseAddrPort(x[0])), netip.MustParseAddrPort(x[1]))
		require.Contains(t, log.String(), x[2])
		require.Equal(t, x[2] == "", log.Len() == 0, x)
	}
}
