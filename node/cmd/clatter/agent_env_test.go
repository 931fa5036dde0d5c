package main

import (
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/node"
)

func TestConfigFromEnvReadsWhatTheAgentReads(t *testing.T) {
	values := map[string]string{
		"NAME": `"n1"`, "CLUSTER": "shop\r", "DIR": " /data", "LISTEN": ":1", "ADVERTISE": "a:1", "JOIN": "a:1, b:1", "EXPECT": "010",
		"JOIN_COMPLETE": "true", "FOUND_ALONE": "Yes", "VOTERS": "5", "STANDBYS": "0", "NON_VOTER": "on", "REPLACE_AFTER": "1d", "FINALIZE_AFTER": "Manual",
		"LEAVE_TIMEOUT": "40s", "ZONE": "z", "LABEL": "a=b, c = d", "PACE": "WAN", "SECRET": " every byte ", "SECRET_FILE": "/secret",
		"BACKUP_DIR": "/backups", "BACKUP_INTERVAL": "1d", "BACKUP_KEEP_LAST": "1", "BACKUP_KEEP_HOURLY": "2", "BACKUP_KEEP_DAILY": "3",
		"BACKUP_KEY": "'key'", "BACKUP_KEY_FILE": "/key", "BACKUP_ALLOW_OLDER": "yes", "BACKUP_ALLOW_OTHER_SECRET": "1", "TOKENS_FROM_CLOCK": "true",
		"BACKUP_STRICT": "true", "LOG_LEVEL": "warning", "LOG_FORMAT": "JSON", "TCP": "always", "POLICY_FILE": "/policy.yaml",
	}
	for name, value := range values {
		t.Setenv(envPrefix+name, value)
	}
	a, f := &app{stderr: io.Discard}, &agentFlags{}
	root, agent := a.rootCommand(), newAgentCommand(a, f)
	root.AddCommand(agent)
	wrapNumbers(agent)
	require.NoError(t, agent.ParseFlags(nil))
	a.flags = agent.Flags()
	require.NoError(t, applyEnv(a.flags))
	want, err := a.agentConfig(f)
	require.NoError(t, err)

	got, err := node.ConfigFromEnv()
	require.NoError(t, err)
	require.IsType(t, want.Logger.Handler(), got.Logger.Handler())
	require.False(t, got.Logger.Enabled(t.Context(), slog.LevelInfo))
	require.Equal(t, node.FinalizeManually, got.FinalizeAfter)
	want.Logger, got.Logger = nil, nil
	require.Equal(t, want, got)

	notInConfig := []string{"API", "HTTP", "DNS", "MIRROR", "SERVICES_FILE", "SITE", "EXPORT"}
	for _, name := range variablesOf(agent) {
		if !slices.ContainsFunc(notInConfig, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			require.Contains(t, values, name, "add the variable to node.ConfigFromEnv and to this test")
		}
	}
}

func TestConfigFromEnvNamesEveryMistake(t *testing.T) {
	var log logtest.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	bad := map[string]string{"EXPECT": "three", "LEAVE_TIMEOUT": "25", "DIR": "", "BACKUP_KEY": "", "PACE": "slow", "LABEL": "gpu", "TLS_CA": "ca.pem", "NON_VOTER": "maybe"}
	for name, value := range bad {
		t.Setenv(envPrefix+name, value)
	}
	t.Setenv("CLATTER_SEEDS", "a:1")
	t.Setenv("CLATTER_JOIN", "")
	cfg, err := node.ConfigFromEnv()
	for name := range bad {
		require.ErrorContains(t, err, envPrefix+name)
	}
	require.Equal(t, []string{""}, cfg.Join, "Start must see that the seeds were not filled in")
	require.Contains(t, log.String(), "did_you_mean=CLATTER_JOIN variable=CLATTER_SEEDS")
}
