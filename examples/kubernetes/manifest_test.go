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
	seconds := regexp.MustCompile(`terminationGracePeriodSeconds: (\d+)`).FindSubmatch(manifest)
	require.NotNil(t, seconds)
	grace, err := time.ParseDuration(string(seconds[1]) + "s")
	require.NoError(t, err)
	require.Greater(t, grace, shutdownTime+leaveTime)
}
