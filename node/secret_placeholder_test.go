package node

import (
	"log/slog"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node/internal/setting"
)

func TestEverySettingForASecretRefusesAPlaceholder(t *testing.T) {
	for _, text := range []string{"${CLATTER_SECRET}", "$(CLATTER_SECRET)", "%CLATTER_SECRET%", "{{.Values.secret}}", "prod-${CLATTER_SECRET}"} {
		cfg := Config{Secret: text}.withDefaults()
		_, _, fileErr := secretsOf(t, text)
		_, keyErr := BackupConfig{Key: text}.keys()
		_, tokenErr := setting.ParseTokens("billing " + text)
		for _, err := range []error{cfg.check(), fileErr, keyErr, tokenErr} {
			require.ErrorContains(t, err, "placeholder", text)
			require.NotContains(t, err.Error(), text)
		}
		require.ErrorContains(t, cfg.check(), `insecure "THE TEXT"`)
	}
}

func TestAnInsecureLineHasTheExactBytesOfAPlaceholder(t *testing.T) {
	for _, text := range []string{"${CLATTER_SECRET}", `"${CLATTER_SECRET}"` + "\r", `{{ required "a # b" .Values.secret }}`} {
		file := "insecure " + strconv.Quote(text) + "\n" + hexSecret + "\n"
		secrets, logged, err := secretsOf(t, file)
		require.NoError(t, err)
		require.Equal(t, []string{text, hexSecret}, secrets)
		require.Contains(t, logged, "anyone can guess")
		require.NotContains(t, logged, "heading")

		keys, err := BackupConfig{Key: file}.keys()
		require.NoError(t, err)
		require.Equal(t, text, string(keys[0]))
	}
}

func TestAMiswrittenInsecureLineIsRefused(t *testing.T) {
	for _, line := range []string{"insecure ${CLATTER_SECRET}", "insecure '${CLATTER_SECRET}'", `insecure "{{ required "x" .Values.secret }}"`, `insecure "${SECRET}"`} {
		_, _, err := secretsOf(t, line+"\n"+hexSecret)
		require.ErrorContains(t, err, "line 1 is not a valid insecure line", line)
	}
}

func TestAnEmptyClusterVariableIsLoggedAndMeansTheDefault(t *testing.T) {
	var log logtest.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	t.Setenv("CLATTER_CLUSTER", "")
	cfg, err := ConfigFromEnv()
	require.NoError(t, err)
	require.Equal(t, "clatter", cfg.withDefaults().Cluster)
	require.Equal(t, 1, log.Count("CLATTER_CLUSTER is empty"))
}
