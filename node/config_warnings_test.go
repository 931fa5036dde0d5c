package node

import (
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node/backup"
)

func TestPathsMeantForAShellAreLogged(t *testing.T) {
	for path, want := range map[string]bool{"/data ": true, "/data\r\n": true, `"/data"`: true, "~/data": true, "": false, "/my data": false, "~data": false} {
		var log strings.Builder
		c := Config{Dir: path, SecretFile: path, Logger: slog.New(slog.NewTextHandler(&log, nil))}
		c.warnOfLiteralValues()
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

func TestCommentsAndPlaceholdersInSettingsAreLogged(t *testing.T) {
	for value, want := range map[string]string{
		"/data  # on the SSD": "comment", "/data#comment": "comment", "/data# comment": "comment",
		"$HOME/.local/share/app/clatter": "variable", "/var/lib/application/${name}": "variable", `%APPDATA%\clatter`: "variable", "/srv/<your app>/data": "placeholder",
		"data/#ssd": "comment", "data#2nd disk": "comment", "%S/clatter": "variable",
		"C#Projects/data": "", "Ann <ann@example.com>": "", "/srv/c#/data": "", "/mnt/disk#2": "", "#ops": "", `\\host\c$\data`: "", "50%": "",
	} {
		for field, c := range map[string]Config{
			"Dir": {Dir: value}, "SecretFile": {SecretFile: value}, "Backups.Store": {Backups: BackupConfig{Store: backup.Dir(value)}},
			"Zone": {Zone: value}, "Labels": {Labels: map[string]string{"k": value}},
		} {
			var log strings.Builder
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
			c.warnOfLiteralValues()
			if want == "" {
				require.Empty(t, log.String())
			} else {
				require.Regexp(t, field+".*"+want, log.String(), value)
			}
		}
	}
}

func TestASecretWithACommentOrAPlaceholderStartsWithAWarningThatOmitsIt(t *testing.T) {
	for secret, warns := range map[string]bool{
		"0123456789abcdef # from your vault": true, "<a long random string, from your vault>": true, "0123456789abcdef-vault-${APP_SECRET}": true,
		"x#9$Kq<vault>!p2%Lm0": false,
	} {
		var log logtest.Buffer
		n, err := Start(t.Context(), Config{Listen: "127.0.0.1:0", Secret: secret, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		require.NoError(t, err)
		require.NoError(t, n.Close())
		require.Equal(t, warns, log.Count("Secret seems") == 1, secret)
		require.NotContains(t, log.String(), "vault")
	}
}

func TestANamedSeedIsNotBlamedOnTheSecret(t *testing.T) {
	for _, seed := range []string{"n2=127.0.0.1:1", "1@127.0.0.1:1"} {
		_, err := Start(t.Context(), Config{Listen: "127.0.0.1:0", Join: []string{seed}})
		require.ErrorContains(t, err, "prefix")
		require.NotContains(t, err.Error(), "Secret")
	}
}
