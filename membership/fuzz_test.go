package membership

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/test/kit/hostile"
	"github.com/clatter-go/clatter/internal/textfile"
)

// FuzzSeed: a seed that is taken is one of the five forms, and a host of it is found
// again when it is written anew. A host that begins with a slash fails at its lookup.
func FuzzSeed(f *testing.F) {
	for _, s := range []string{"10.0.0.1:7946", "dns://app.internal:7946", "srv://_clatter._udp.app", "file:///etc/seeds", "lan://", "[::1]:1", "http://x:1", ":1", "a:0"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		seeds := address.Seeds(s)
		if len(seeds) != 1 {
			return
		}
		d, err := sourceOf(seeds[0])
		require.Equal(t, err == nil, CheckSeed(s) == nil)
		if err != nil {
			return
		}
		if h, ok := d.(host); ok {
			if strings.HasPrefix(h.name, "/") { // dns:// would drop the slash
				_, err := h.Discover(t.Context())
				require.ErrorAs(t, err, new(noAddress))
				return
			}
			again, err := sourceOf("dns://" + net.JoinHostPort(h.name, strconv.Itoa(int(h.port))))
			require.NoError(t, err)
			require.Equal(t, h, again)
		}
	})
}

// FuzzSeedFile: of a file of seeds every good line is found, whatever stands around it.
// Only addresses are tried: names would be asked of the network.
func FuzzSeedFile(f *testing.F) {
	f.Add([]byte("10.0.0.1:7946 # first\n\n bad line\n[::1]:80\n"))
	f.Add([]byte("\x00\xff\n:::::\n1.2.3.4:99999\n"))
	path := filepath.Join(f.TempDir(), "seeds")
	f.Fuzz(func(t *testing.T, b []byte) {
		if strings.ContainsFunc(string(b), func(r rune) bool { return r > 'f' || r >= 'A' && r <= 'Z' }) {
			return
		}
		b = append(b, "\n10.9.8.7:654"...)
		lines, _ := textfile.Lines(b)
		entries, _ := parseSeedLines(lines, own)
		for _, e := range entries {
			if h, ok := e.(listedSeed).from.(host); !ok || net.ParseIP(h.name) == nil {
				return
			}
		}
		require.NoError(t, os.WriteFile(path, b, 0o600))
		hostile.Bounded(t, len(b), func() {
			found, err := file(path).Discover(t.Context())
			if err == nil {
				require.NotEmpty(t, found)
				require.Equal(t, "10.9.8.7:654", found[len(found)-1].String())
			}
		})
	})
}
