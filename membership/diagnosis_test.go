package membership

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestASeedInAnotherNotationIsExplained(t *testing.T) {
	require.ErrorContains(t, CheckSeed("./seeds"), "file:///")
	require.ErrorContains(t, CheckSeed("n1=http://127.0.0.1:2380"), `"name="`)
}

func TestFailedProbesAreLoggedOnceAMinuteWithoutTCP(t *testing.T) {
	var out strings.Builder
	l, seen := newLogs(slog.New(slog.NewTextHandler(&out, nil))), map[string]int{}
	for range 3 {
		l.pass(t.Context(), parseLine("[WARN] memberlist: Was able to connect to n1 over TCP but UDP probes failed, network may be misconfigured"), seen)
	}
	require.Equal(t, 1, strings.Count(out.String(), "probes of n1 fail"))
	require.Contains(t, out.String(), "Advertise")
	require.NotContains(t, out.String(), "TCP")
}

func TestARefusalIsLoggedAgainOnlyAfterASuccessfulDial(t *testing.T) {
	f := foreigners{logs: newLogs(slog.New(slog.NewTextHandler(&strings.Builder{}, nil))), at: map[netip.AddrPort]time.Time{}}
	addr := netip.MustParseAddrPort("127.0.0.1:1")
	refuseThenTimeOut := func() {
		f.note(addr, true)
		f.report(addr, "has a different secret")
		f.note(addr, false)
	}
	refuseThenTimeOut()
	refuseThenTimeOut()
	require.Len(t, f.logs.lines, 1)
	f.admitted(addr)
	refuseThenTimeOut()
	require.Len(t, f.logs.lines, 2)
}
