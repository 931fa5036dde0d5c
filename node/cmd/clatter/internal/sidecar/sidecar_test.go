package sidecar

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestAgentRefusesUnsafeAPIFlagsBeforeItListens(t *testing.T) {
	for args, want := range map[string]string{
		"--api :0":                                  "not on loopback",
		"--api 127.0.0.1:0":                         "a policy needs",
		"--api 127.0.0.1:0 --api-token-file=":       "is empty",
		"--api 127.0.0.1:0 --api-token-file none":   "--api-token-file: ",
		"--api 127.0.0.1:0 --api-tls-ca ca.pem":     "needs both",
		"--api 127.0.0.1:0 --api-check-networks db": "give an IP address",
		"--api 127.0.0.1:0 --api-max-streams 0":     "must be positive",
		"--api-token-file tokens":                   "need --api",
	} {
		var f Flags
		f.Add(pflag.NewFlagSet("agent", pflag.ContinueOnError))
		require.NoError(t, f.flags.Parse(strings.Fields(args)))
		_, err := f.Listen(true)
		require.ErrorContains(t, err, want, args)
	}
}

func TestAnEmptyAuthorityDoesNotAdmitAnonymousCallers(t *testing.T) {
	listen := func(args ...string) error {
		var f Flags
		f.Add(pflag.NewFlagSet("agent", pflag.ContinueOnError))
		require.NoError(t, f.flags.Parse(args))
		s, err := f.Listen(false)
		if err == nil {
			s.Close()
		}
		return err
	}
	require.NoError(t, listen("--api=127.0.0.1:0"))
	require.ErrorContains(t, listen("--api=127.0.0.1:0", "--api-tls-ca="), "CLATTER_API_TLS_CA is empty")

	t.Setenv("CLATTER_API_TLS_CA", "")
	require.ErrorContains(t, listen("--api=127.0.0.1:0"), "CLATTER_API_TLS_CA is empty")
	require.NoError(t, listen(), "there is no API")

	tokens := filepath.Join(t.TempDir(), "tokens")
	require.NoError(t, os.WriteFile(tokens, []byte("# nobody yet\n"), 0o600))
	require.NoError(t, listen("--api=127.0.0.1:0", "--api-token-file="+tokens), "the tokens authenticate")
}
