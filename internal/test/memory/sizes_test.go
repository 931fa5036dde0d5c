//go:build procedures && linux

package memory

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	statefulSet = "examples/kubernetes/app.yaml"
	deployment  = "examples/fleet/deployment.yaml"
)

// sizes are in MiB. A size of 0 sets no limit.
type sizes struct {
	container, goMemLimit, memoryBytes int

	visible bool // the pod is told the size of its container, as a cgroup would do
}

// sizesFor returns the smallest sizes that the sizing rule allows a node with a directory.
func sizesFor(memoryBytes int) sizes {
	goMemLimit := memoryBytes*3/2 + 128
	return sizes{container: goMemLimit*5/4 + 64, goMemLimit: goMemLimit, memoryBytes: memoryBytes}
}

func (s sizes) env() (env []string) {
	if s.visible {
		env = append(env, fmt.Sprint(containerVariable, "=", s.container))
	}
	if s.goMemLimit > 0 {
		env = append(env, fmt.Sprintf("GOMEMLIMIT=%dMiB", s.goMemLimit))
	}
	if s.memoryBytes > 0 {
		env = append(env, fmt.Sprintf("CLATTER_MEMORY_BYTES=%dMiB", s.memoryBytes))
	}
	return env
}

// source returns a file of the repository.
func source(t testing.TB, path string) string {
	text, err := os.ReadFile(filepath.Join("../../..", path))
	require.NoError(t, err)
	return string(text)
}

// sizesOf reads a manifest for Kubernetes, Compose or systemd. It accepts only their binary units.
func sizesOf(t *testing.T, manifest string) sizes {
	text := regexp.MustCompile(`#.*`).ReplaceAllString(source(t, manifest), "")
	find := func(key, unit string) int {
		match := regexp.MustCompile(key + `(?:, value: "|: |=)(\d+)(` + unit + `)\b`).FindStringSubmatch(text)
		require.NotNil(t, match, "%s does not set %s", manifest, key)
		n, err := strconv.Atoi(match[1])
		require.NoError(t, err)
		if strings.ContainsAny(match[2], "Gg") {
			return n << 10
		}
		return n
	}
	require.NotRegexp(t, "GOMEMLIMIT|CLATTER_MEMORY_BYTES", text, "%s needs no setting for memory", manifest)
	s := sizes{visible: true}
	if strings.Contains(text, "apiVersion:") {
		s.container = find(`limits: \{memory`, "[MG]i")
	} else {
		s.container = find("(?:mem_limit|MemoryMax)", "[MGmg]")
	}
	return s
}

func TestTheExamplesHaveTheSizesThatAreTested(t *testing.T) {
	for _, manifest := range []string{"examples/fleet/compose.yaml", "examples/fleet/fleet.service"} {
		require.Equal(t, sizesOf(t, deployment), sizesOf(t, manifest), manifest)
	}
	for _, manifest := range []string{"examples/fleet/statefulset.yaml", "examples/fleet/fleet-stateful.service"} {
		require.Equal(t, sizesOf(t, statefulSet), sizesOf(t, manifest), manifest)
	}
}
