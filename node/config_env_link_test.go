package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheVariablesOfADockerLinkAreNoSettings(t *testing.T) {
	for variable, value := range map[string]string{
		"CLATTER_NAME": "/web/clatter", "CLATTER_PORT": "udp://172.17.0.2:7946", "CLATTER_ENV_CLATTER_DIR": "/data",
		"CLATTER_1_NAME": "/shop_web_1/clatter_1", "CLATTER_1_ENV_LANG": "C.UTF-8", "CLATTER_1_ENV_APP_ENV_NAME": "prod",
	} {
		t.Setenv(variable, value)
	}
	cfg, err := ConfigFromEnv()
	require.NoError(t, err)
	require.Empty(t, cfg.Name)

	t.Setenv("CLATTER_NAME", "web")
	cfg, err = ConfigFromEnv()
	require.NoError(t, err)
	require.Equal(t, "web", cfg.Name)
}

func TestMistakesThatResembleADockerLinkAreRefused(t *testing.T) {
	for _, variable := range []string{"CLATTER_NODE_NAME", "CLATTER_ENV_FILE"} {
		t.Setenv(variable, "a")
		_, err := ConfigFromEnv()
		require.ErrorContains(t, err, variable+": there is no such setting")
	}
}
