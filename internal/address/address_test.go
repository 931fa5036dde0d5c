package address

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestListsOfSeedsAreReadAsTheyAreTyped(t *testing.T) {
	for _, list := range []string{
		"a:1,[::1]:2", " a:1 , [::1]:2 ,", "a:1 [::1]:2", "a:1;[::1]:2", "a:1\r\n\t[::1]:2\r\n", "\ufeffa:1\u00a0[::1]:2\u200b",
		`"a:1,[::1]:2"`, `'a:1' '[::1]:2'`, "“a:1”, “[::1]:2”", `["a:1", "[::1]:2"]`, "[a:1 [::1]:2]", "a:1 # b:3, c:4\n[::1]:2",
	} {
		require.Equal(t, []string{"a:1", "[::1]:2"}, Seeds(list), list)
	}
	require.Equal(t, []string{"a:1", "b:2"}, Seeds("", ` "a:1`, " ", `b:2"`), "a quoted list after strings.Split")
	require.Equal(t, []string{"[::1]:1", "[a]:2"}, Seeds("[[::1]:1,[a]:2]"))
	require.Equal(t, []string{"dns://App:1", "lan://", "file:///Seeds"}, Seeds("DNS://App:1 Lan:// FILE:///Seeds"))
	require.Empty(t, Seeds(`""`, "[]", " , "))
}

func TestAPathKeepsItsSeparators(t *testing.T) {
	for list, want := range map[string][]string{
		"file:///my seeds, v2/it's;#1":      {"file:///my seeds, v2/it's;#1"},
		"file:///a b:1/seeds":               {"file:///a b:1/seeds"},
		"a:1, file:///my seeds, b:2":        {"a:1", "file:///my seeds", "b:2"},
		"file:///a,file:///b c,\n":          {"file:///a", "file:///b c"},
		`["file:///my seeds", "dns://a:1"]`: {"file:///my seeds", "dns://a:1"},
		`["file:///my seeds"]`:              {"file:///my seeds"},
		"file:///seeds # the peers":         {"file:///seeds"},
	} {
		require.Equal(t, want, Seeds(list), list)
		require.Equal(t, want, Seeds(want...), "a second pass changes nothing")
	}
	path := filepath.Join(t.TempDir(), "seeds # 1,")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	require.Equal(t, []string{"file://" + path}, Seeds("file://"+path), "an existing file is taken literally")
}

func TestAFaultyAddressNamesItsFault(t *testing.T) {
	for addr, says := range map[string]string{
		"a": "port is missing", "fd00::1": "port is missing", "[fd00::1]": "port is missing", "7946": "a port alone",
		"a:": "nothing follows", "a:http": "number", "a:65536": "number", "fd00::1:7946": "brackets", ":::7946": "brackets",
		"udp://a:1": "URL", "a:1,b:2": "not a single address", "[fd00::1:7946": "use host:port",
	} {
		_, _, err := HostPort(addr)
		require.ErrorContains(t, err, says, addr)
	}
	host, _, err := HostPort("[fd00::1]")
	require.ErrorIs(t, err, ErrNoPort)
	require.Equal(t, "fd00::1", host)
}
