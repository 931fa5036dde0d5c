package main

import (
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/node/internal/configtable"
	"github.com/clatter-go/clatter/node/internal/setting"
)

// agentConfigOf returns the configuration of an agent with these flags.
func agentConfigOf(t *testing.T, flags ...string) (node.Config, *cobra.Command) {
	a := &app{stderr: io.Discard}
	root, agent := a.rootCommand(), agentCommand(a)
	root.AddCommand(agent)
	wrapNumbers(agent)
	require.NoError(t, agent.ParseFlags(flags))
	a.flags = agent.Flags()
	require.NoError(t, a.applySettings())
	cfg, err := a.agentConfig()
	require.NoError(t, err)
	return cfg, agent
}

func TestAFlagOfTheAgentWinsOverItsVariable(t *testing.T) {
	for name, value := range map[string]string{"EXPECT": "three", "DIR": "", "JOIN": "c:1", "NON_VOTER": "true", "SECRET": "s", "ZONE": "z"} {
		t.Setenv(envPrefix+name, value)
	}
	cfg, _ := agentConfigOf(t, "--expect=0x10", "--dir= d", "--join=a:1", "--join=b:1", "--non-voter=false", "--secret-file=f", "--found-alone",
		"--label=a=b", "--label=c=d", "--voters=3", "--voters=05", "--pace=Fast", "--tcp=Accept", "--backup-keep-last=1_0", "--leave-timeout=1d")
	cfg.Logger = nil
	require.Equal(t, node.Config{
		Expect: 16, Dir: " d", Join: []string{"a:1", "b:1"}, SecretFile: "f", FoundAlone: true, Zone: "z", Voters: 5,
		Labels: map[string]string{"a": "b", "c": "d"}, Pace: node.Fast, TCP: node.TCPAccept, LeaveTimeout: 24 * time.Hour,
		Backups: node.BackupConfig{Keep: backup.Retention{Last: 10}},

		Cluster: "clatter", Listen: "127.0.0.1:7946", Standbys: 2, ReplaceAfter: 30 * time.Second, FinalizeAfter: 10 * time.Minute,
	}, cfg)
}

func TestConfigFromEnvReadsWhatTheAgentReads(t *testing.T) {
	values := map[string]string{
		"NAME": `"n1"`, "CLUSTER": "shop\r", "DIR": " /data", "LISTEN": ":1", "ADVERTISE": "a:1", "JOIN": "a:1, b:1", "EXPECT": "010",
		"JOIN_COMPLETE": "true", "FOUND_ALONE": "Yes", "VOTERS": "5", "STANDBYS": "0", "NON_VOTER": "on", "REPLACE_AFTER": "1d", "FINALIZE_AFTER": "Manual",
		"LEAVE_TIMEOUT": "40s", "MEMORY_BYTES": "150 Mi", "ZONE": "z", "LABEL": "a=b, c = d", "PACE": "WAN", "SECRET": " every byte ", "SECRET_FILE": "/secret",
		"BACKUP_DIR": "/backups", "BACKUP_INTERVAL": "1d", "BACKUP_KEEP_LAST": "1", "BACKUP_KEEP_HOURLY": "2", "BACKUP_KEEP_DAILY": "3",
		"BACKUP_KEY": "'key'", "BACKUP_KEY_FILE": "/key", "BACKUP_RESTORE_MANUALLY": "on", "BACKUP_ALLOW_OLDER": "yes", "BACKUP_ALLOW_OTHER_SECRET": "1", "IN_MEMORY": "true",
		"BACKUP_STRICT": "true", "LOG_LEVEL": "warning", "LOG_FORMAT": "JSON", "TCP": "always", "POLICY_FILE": "/policy.yaml", "SESSION_TTL": "20s", "CLIENT_ONLY": "true",
	}
	for name, value := range values {
		t.Setenv(envPrefix+name, value)
	}
	want, agent := agentConfigOf(t)

	got, err := node.ConfigFromEnv()
	require.NoError(t, err)
	require.IsType(t, want.Logger.Handler(), got.Logger.Handler())
	require.False(t, got.Logger.Enabled(t.Context(), slog.LevelInfo))
	want.Logger, got.Logger = nil, nil
	require.Equal(t, want, got)
	require.Equal(t, node.Config{
		Name: "n1", Cluster: "shop", Dir: "/data", Listen: ":1", Advertise: "a:1", Join: []string{"a:1, b:1"}, Expect: 10,
		JoinComplete: true, FoundAlone: true, Voters: 5, Standbys: -1, NonVoter: true, ReplaceAfter: 24 * time.Hour, FinalizeAfter: node.FinalizeManually,
		LeaveTimeout: 40 * time.Second, Zone: "z", Labels: map[string]string{"a": "b", "c": "d"}, Pace: node.WAN, Secret: " every byte ", SecretFile: "/secret",
		MemoryBytes: 150 << 20, SessionTTL: 20 * time.Second, InMemory: true, TCP: node.TCPAlways, Authorize: node.PolicyFile("/policy.yaml"), ClientOnly: true,
		Backups: node.BackupConfig{
			Store: backup.Dir("/backups"), Interval: 24 * time.Hour, Keep: backup.Retention{Last: 1, Hourly: 2, Daily: 3},
			Key: "key", KeyFile: "/key", RestoreManually: true, AllowOlder: true, AllowOtherSecret: true, Strict: true,
		},
	}, got)

	notInConfig := []string{"API", "HTTP", "DNS", "MIRROR", "SERVICES_FILE", "SITE", "EXPORT"}
	for _, name := range variablesOf(agent) {
		if !slices.ContainsFunc(notInConfig, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			require.Contains(t, values, name, "add the variable to this test")
		}
	}
}

func TestConfigFromEnvNamesEveryMistake(t *testing.T) {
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
	require.ErrorContains(t, err, "CLATTER_SEEDS: there is no such setting; did you mean CLATTER_JOIN?")
	require.NotContains(t, err.Error(), "a secret")
}

func TestConfigFromEnvKnowsExactlyTheVariablesOfTheCommands(t *testing.T) {
	ofCommands := slices.Compact(slices.Sorted(slices.Values(variablesOf(new(app).rootCommand()))))
	require.ElementsMatch(t, ofCommands, append(configtable.Variables(), setting.OfCommands...))

	for _, name := range []string{"API_TOKEN_FILE", "ADDR", "SERVICE_HOST", "PEERS_PORT_7946_UDP_ADDR", "LOCK"} {
		t.Setenv(envPrefix+name, "x")
	}
	_, err := node.ConfigFromEnv()
	require.NoError(t, err)
}

func TestAnUnknownVariableStopsAnAgent(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	refusal := shell{[]string{"CLATTER_DATA_DIR=" + t.TempDir()}}.fails(t, exitUsage, "agent", "--listen", "127.0.0.1:0")
	require.Contains(t, refusal, "CLATTER_DATA_DIR: there is no such setting; did you mean CLATTER_DIR?")
}
