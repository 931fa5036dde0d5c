package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEmptyCertificateVariablesCannotVoidAPolicy(t *testing.T) {
	t.Setenv("CLATTER_POLICY_FILE", "policy.yaml")
	for _, name := range []string{"CLATTER_TLS_CA", "CLATTER_TLS_CERT", "CLATTER_TLS_KEY"} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, "")
			_, err := ConfigFromEnv()
			require.ErrorContains(t, err, name+": it is empty")
		})
	}

	_, err := ConfigFromEnv()
	require.NoError(t, err, "a policy without certificates is a choice")
}

func TestEmptyCertificateVariablesCountAsUnsetWithoutAPolicy(t *testing.T) {
	for _, name := range []string{"CLATTER_TLS_CA", "CLATTER_TLS_CERT", "CLATTER_TLS_KEY"} {
		t.Setenv(name, "")
	}
	cfg, err := ConfigFromEnv()
	require.NoError(t, err)
	require.Nil(t, cfg.TLS)
}
