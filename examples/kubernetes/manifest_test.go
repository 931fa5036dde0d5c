package main

import (
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

func TestThePodIsNotKilledWhileItLeaves(t *testing.T) {
	manifest, err := os.ReadFile("app.yaml")
	require.NoError(t, err)
	seconds := func(key string) time.Duration {
		match := regexp.MustCompile(key + `: (\d+)`).FindSubmatch(manifest)
		require.NotNil(t, match, key)
		d, err := time.ParseDuration(string(match[1]) + "s")
		require.NoError(t, err)
		return d
	}
	require.Greater(t, seconds("terminationGracePeriodSeconds"), seconds(`sleep: \{seconds`)+shutdownTime+leaveTime)
}

func TestOnlyTheFirstThreePodsBootstrap(t *testing.T) {
	for pod, want := range map[string]int{"visits-0": 3, "visits-7-2": 3, "visits": 3, "visits-3": 0, "visits-10": 0} {
		require.Equal(t, want, expect(pod), pod)
	}
}

func TestTheVariablesOfTheManifestTakeEffect(t *testing.T) {
	manifest, err := os.ReadFile("app.yaml")
	require.NoError(t, err)
	for _, match := range regexp.MustCompile(`name: (\w+), value: "?([^"}]+)`).FindAllStringSubmatch(string(manifest), -1) {
		t.Setenv(match[1], match[2])
	}
	t.Setenv("POD_NAME", "visits-1")
	t.Setenv("POD_IP", "127.0.0.2")
	cfg, err := config()
	require.NoError(t, err)
	require.Equal(t, node.Config{
		Name: "visits-1", Dir: "/data", Listen: ":7946", Advertise: "127.0.0.2:7946", Join: []string{"dns://visits-peers:7946"},
		Expect: 3, TCP: node.TCPAccept, SecretFile: "/secret/secret",
	}, cfg)
}
