//go:build upgrade && unix

package upgradetest

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/clatter-go/clatter/internal/version"
)

// release is a released commit, and the agent that is built from it.
type release struct {
	commit string
	level  int
	agent  string
}

// releases has the release of each build level, from the first.
var releases []*release

func readReleases() error {
	list, err := os.ReadFile("../../../.ci/releases.txt")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(list)) {
		if !strings.HasPrefix(line, "#") {
			releases = append(releases, &release{commit: strings.TrimSpace(line), level: version.First + len(releases)})
		}
	}
	if len(releases) != version.Released {
		return fmt.Errorf(".ci/releases.txt lists %d releases, but version.Released is %d", len(releases), version.Released)
	}
	return nil
}

// checkout is the path of the agent that is built from the work tree.
var checkout string

// buildRelease builds the agent in the source of commit $1 with the tag $2, and writes it to $3.
const buildRelease = `
	tree=$(cd ../../.. && . .ci/releases.sh && release_tree "$1")
	mkdir "$3.src"
	cp agent/*.go "$tree/go.sum" "$3.src"
	cd "$3.src"
	module=github.com/clatter-go/clatter
	go mod init $module/agent # a path that may import the internal packages
	go mod edit -require $module@v0.0.0 -replace "$module=$tree"
	go build -mod=mod -buildvcs=false -ldflags=-w -tags "$2" -o "$3" .
`

func buildAgents(dir string) error {
	if err := readReleases(); err != nil {
		return err
	}
	checkout = filepath.Join(dir, "checkout")
	builds := []*exec.Cmd{exec.Command("go", "build", "-ldflags=-w", "-o", checkout, "./agent")}
	for _, r := range releases {
		tag := fmt.Sprint("release", r.level)
		r.agent = filepath.Join(dir, tag)
		builds = append(builds, exec.Command("bash", "-euo", "pipefail", "-c", buildRelease, "build", r.commit, tag, r.agent))
	}
	for _, build := range builds {
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("build the agents: %w\n%s", err, out)
		}
	}
	return nil
}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "upgradetest")
	if err != nil {
		log.Fatal(err)
	}
	code := 1
	if err := buildAgents(dir); err != nil {
		log.Print(err)
	} else {
		code = m.Run()
	}
	if err := os.RemoveAll(dir); err != nil {
		log.Print(err)
	}
	os.Exit(code)
}

// eachRelease runs a test once for each release, in parallel.
func eachRelease(t *testing.T, test func(*testing.T, *release)) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.commit[:7], func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// start starts a cluster of the release, at the release's own cluster version.
func (r *release) start(t *testing.T, size int) []*process {
	all := startCluster(t, slices.Repeat([]string{r.agent}, size))
	if r.level > version.First {
		all[0].must("finalize")
		awaitVersion(t, all, r.level)
	}
	return all
}

// refusal is part of the error with which the release refuses data of the checkout's version.
func (r *release) refusal() string {
	if r.level == version.First {
		return fmt.Sprintf("of version %d, and this program knows 1", version.Newest)
	}
	return fmt.Sprintf("cluster version %d is newer than this build, which supports up to version %d", version.Newest, r.level)
}
