package membership

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

func seedFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "my seeds")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func inUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func TestSeedFilesAreReadAsTheyAreSaved(t *testing.T) {
	const a, b = "10.0.0.1:1", "10.0.0.2:2"
	for _, text := range []string{
		a + "\n" + b, a + "\r\n" + b + "\r\n\x1a", a + "\r" + b + "\r", "\ufeff" + a + "\n\ufeff" + b,
		"# 東京\n\t" + a + "  # 10.0.0.3:3\n\n\u00a0" + b + "#second",
		"; 10.0.0.3:3\n// 10.0.0.3:3\nREM 10.0.0.3:3\n" + a + " ; first\n" + b + " // second",
		a + " " + b, a + ", " + b + ",", a + ";" + b, "---\n- " + a + "\n- 'DNS://" + b + "'",
		"[\n  \"" + a + "\",\n  \"" + b + "\"\n]",
	} {
		for _, content := range []string{
			text, inUTF16(binary.LittleEndian, "\ufeff"+text), inUTF16(binary.BigEndian, "\ufeff"+text),
		} {
			got, err := ask(t, file(seedFile(t, content)))
			require.NoError(t, err, "%q", content)
			require.Equal(t, addrs(a, b), got, "%q", content)
		}
	}
}

func TestEveryWayToWriteAFileURLFindsTheFile(t *testing.T) {
	native := seedFile(t, "10.0.0.1:1")
	path := "/" + strings.TrimPrefix(filepath.ToSlash(native), "/") // on Windows, /C:/...
	for _, join := range []string{
		"file://" + native, "file://" + path, " 'FILE://" + path + "' ", "file://localhost" + path, "file://" + strings.ReplaceAll(path, " ", "%20"),
	} {
		require.Equal(t, addrs("10.0.0.1:1"), ResolveSeeds(t.Context(), []string{join}), join)
	}
}

// seedRounds returns a function that runs a round of discovery and returns the warnings that it logs.
func seedRounds(t *testing.T, sources []*source) (*List, func() []string) {
	l := &List{logs: newLogs(slog.Default())}
	s := &seeker{list: l, sources: sources}
	return l, func() (logged []string) {
		_, _ = askAll(t.Context(), sources, own)
		s.reportSeeds()
		for len(l.logs.lines) > 0 {
			logged = append(logged, (<-l.logs.lines).text)
		}
		return logged
	}
}

func TestAnUnusableSeedIsLoggedOnceWithItsFileAndLine(t *testing.T) {
	path := seedFile(t, "10.0.0.1:1\r\n10.0.0.2\r[::1]:3\n0.0.0.0:4\n${PEER}:5\nlan://\n10.0.0.7:7 ; 10.0.0.8:8\n")
	path = filepath.ToSlash(path) // the message quotes it, which would double a backslash
	sources, err := sourcesOf([]string{"file://" + path})
	require.NoError(t, err)
	l, round := seedRounds(t, sources)
	logged := round()
	require.Len(t, logged, 1)
	for _, want := range []string{
		path, `line 2: "10.0.0.2": the port is missing`, `line 3: "[::1]:3": [::1]:3 has another IP version`, `line 4: "0.0.0.0:4": 0.0.0.0:4 is a wildcard`,
		`line 5: "${PEER}:5": the host is neither`, `line 6: "lan://"`, `line 7: "; 10.0.0.8:8": the semicolon`,
	} {
		require.Contains(t, logged[0], want)
		require.ErrorContains(t, l.SeedError(), want)
	}
	require.Equal(t, addrs("10.0.0.1:1", "10.0.0.7:7"), sources[0].last)
	require.Empty(t, round())

	for content, want := range map[string]string{"# none\n": "names no seeds", inUTF16(binary.LittleEndian, "\ufeff#\n") + "10.0.0.1:1\n10.0.0.2:2\n": "line 2: ", inUTF16(binary.BigEndian, "10.0.0.1:1"): "save it as UTF-8"} {
		require.NoError(t, os.WriteFile(path, []byte("10.0.0.1:1"), 0o600))
		require.Empty(t, round())
		require.NoError(t, l.SeedError())
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		require.Len(t, round(), 1)
		require.ErrorContains(t, l.SeedError(), want)
	}
	require.NoError(t, os.Remove(path))
	require.Len(t, round(), 1)
	require.ErrorContains(t, l.SeedError(), "does not exist")
	require.Empty(t, sources[0].last)
}

func TestAFailureIsLoggedOnceAlthoughItsTextVaries(t *testing.T) {
	calls := 0
	l, round := seedRounds(t, []*source{{name: "Discover", from: found(func() ([]netip.AddrPort, error) {
		calls++
		return addrs("224.0.0.1:1"), fmt.Errorf("request %d failed\x1b", calls)
	})}})
	require.Equal(t, []string{`seed "Discover": request 1 failed\x1b; 224.0.0.1:1 is a multicast address: use lan://`}, round())
	require.Empty(t, round())
	require.ErrorContains(t, l.SeedError(), "request 2 failed")
}

// noSuchName is a name server on a pipe that answers NXDOMAIN.
func noSuchName(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go func() {
		query := make([]byte, 1500) // after two bytes of length, as over TCP
		n, err := server.Read(query)
		if err == nil && n > 6 {
			query[4], query[5] = 0x81, 0x83
			_, err = server.Write(query[:n])
		}
		_ = errors.Join(err, server.Close()) // the lookup reports it
	}()
	return client, nil
}

func TestANameThatDoesNotExistIsNamed(t *testing.T) {
	mock := &net.Resolver{PreferGo: true, Dial: noSuchName}
	_, err := host{"typo.invalid", 1}.lookup(t.Context(), mock)
	require.Equal(t, noAddress("no such host"), err)
}
