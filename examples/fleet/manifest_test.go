package main

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

// findAll returns the submatches of a pattern in a file, without its comments.
func findAll(t *testing.T, file, pattern string) [][]string {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	text = regexp.MustCompile(`#.*`).ReplaceAll(text, nil)

	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1)
	require.NotEmpty(t, matches, "%s has no %s", file, pattern)
	return matches
}

// configOf returns the configuration that a file's variables give. The pattern matches a name and its value.
func configOf(t *testing.T, file, pattern string) node.Config {
	for _, match := range findAll(t, file, pattern) {
		t.Setenv(match[1], match[2])
	}

	cfg, err := node.ConfigFromEnv()
	require.NoError(t, err)
	cfg.Join = strings.Split(strings.Join(cfg.Join, ","), ",") // as Start does
	return cfg
}

func TestTheStatefulSetBootstrapsOnlyWithItsFirstThreePods(t *testing.T) {
	const file = "statefulset.yaml"
	name := findAll(t, file, `kind: StatefulSet\s+metadata:\s+name: (\S+)`)[0][1]
	service := findAll(t, file, `serviceName: (\S+)`)[0][1]
	seeds := []string{"dns://" + service + ":7946"}
	for ordinal := range 3 {
		seeds = append(seeds, fmt.Sprintf("%s-%d.%s:7946", name, ordinal, service))
	}

	require.Equal(t, node.Config{
		Cluster: "fleet", Dir: "/data", Listen: ":7946", TCP: node.TCPAccept, SecretFile: "/secret/secret",
		Join: seeds, Expect: 3,
	}, configOf(t, file, `name: (CLATTER_\w+),?\s+value: "(.*?)"`))
}

func TestTheStatefulUnitUsesItsStateDirectoryAndNoStore(t *testing.T) {
	const file = "fleet-stateful.service"
	dir := "/var/lib/" + findAll(t, file, `StateDirectory=(\S+)`)[0][1]

	require.Equal(t, node.Config{
		Name: "%l", Cluster: "fleet", Dir: dir, Listen: ":7946", SecretFile: "/etc/fleet/secret",
		Join: []string{"10.0.0.1:7946", "10.0.0.2:7946", "10.0.0.3:7946"}, Expect: 3,
	}, configOf(t, file, `(CLATTER_\w+)=(\S+)`))
}

func TestNoInstanceIsKilledWhileItLeaves(t *testing.T) {
	const leaveTimeout = 25 // the default, in seconds
	seconds := func(file, key string) int {
		n, err := strconv.Atoi(findAll(t, file, key+`(\d+)`)[0][1])
		require.NoError(t, err)
		return n
	}

	for _, file := range []string{"statefulset.yaml", "deployment.yaml"} {
		sleep := seconds(file, `sleep: \{seconds: `)
		require.Greater(t, seconds(file, "terminationGracePeriodSeconds: "), sleep+leaveTimeout, file)
	}
	for _, file := range []string{"fleet-stateful.service", "fleet.service"} {
		require.Greater(t, seconds(file, "TimeoutStopSec="), leaveTimeout, file)
	}
}
