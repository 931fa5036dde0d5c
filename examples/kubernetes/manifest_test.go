package main

import (
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
