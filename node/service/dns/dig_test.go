package dns

import (
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/service"
)

func TestDigReadsTheAnswers(t *testing.T) {
	testsize.Large(t)
	path, err := exec.LookPath("dig")
	if err != nil {
		t.Skip("dig is not installed; Debian has it in bind9-dnsutils")
	}
	t.Setenv("HOME", t.TempDir()) // hides the user's .digrc; Apple's dig lacks the flag -r
	instances := slices.Clone(orders)
	for i := range 100 {
		instances = append(instances, service.Instance{Name: "many", Addr: fmt.Sprintf("10.1.0.%d:80", i)})
	}
	host, port, err := net.SplitHostPort(start(t, catalogOf(t, instances...)))
	require.NoError(t, err)
	dig := func(args string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), path, append([]string{"@" + host, "-p", port, "+timeout=30"}, strings.Fields(args)...)...).CombinedOutput()
		require.NoError(t, err, "dig %s: %s", args, out)
		require.NotRegexp(t, "(?i)malformed|mismatch|extra bytes", string(out))
		return string(out)
	}
	short := func(args string) []string { return strings.Split(strings.TrimSpace(dig("+short "+args)), "\n") }

	require.Equal(t, []string{"10.0.0.1"}, short("OrDeRs.service.clatter"))
	require.Equal(t, []string{"fd00::1"}, short("+tcp orders.service.clatter AAAA"))
	require.ElementsMatch(t, []string{
		"1 3 80 0a000001.addr.clatter.", "1 1 81 0a000001.addr.clatter.", "1 1 82 fd000000000000000000000000000001.addr.clatter.", "1 1 83 db.example.",
	}, short("_orders._tcp.service.clatter SRV"))
	require.Regexp(t, `(?s)flags: qr aa rd;.*udp: 1232.*ADDITIONAL SECTION:\s+0a000001\.addr\.clatter\.\s+1\s+IN\s+A\s+10\.0\.0\.1`, dig("v2.orders.service.clatter SRV"))
	require.Regexp(t, `(?s)status: NXDOMAIN.*AUTHORITY SECTION:\s+clatter\.\s+1\s+IN\s+SOA`, dig("none.service.clatter"))
	require.Contains(t, dig("example.com"), "status: REFUSED")
	require.Contains(t, dig("+edns=1 +noednsnegotiation orders.service.clatter"), "status: BADVERS")
	require.Contains(t, dig("+noedns +ignore many.service.clatter"), "flags: qr aa tc rd;")
	require.Regexp(t, `(?s)Truncated, retrying in TCP mode.*ANSWER: 100,`, dig("many.service.clatter"))
}
