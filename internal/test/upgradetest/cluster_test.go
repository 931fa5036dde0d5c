//go:build upgrade && unix

package upgradetest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

// startCluster starts one node of each build and waits until all are ready. The first three bootstrap it.
func startCluster(t *testing.T, builds []*build, flags ...string) (all []*process) {
	addrs, expect := proc.FreeAddrs(t, len(builds)), min(3, len(builds))
	flags = append([]string{"-join", strings.Join(addrs[:expect], " ")}, flags...)
	for i, b := range builds {
		p := newNode(t, i, addrs[i], flags)
		if i < expect {
			p.args = append(p.args, "-expect", strconv.Itoa(expect))
		}
		require.NoError(t, p.start(b))
		all = append(all, p)
	}
	for _, p := range all {
		p.must("ready")
	}
	return all
}

func newNode(t *testing.T, index int, addr string, flags []string) *process {
	name := fmt.Sprint("n", index)
	dir := filepath.Join(t.TempDir(), name)
	return &process{t: t, name: name, index: index, dir: dir, args: append([]string{"-name", name, "-dir", dir, "-listen", addr}, flags...)}
}

// join starts a further node with the cluster's flags, and waits until it is ready.
func join(t *testing.T, all []*process, b *build) *process {
	args := all[0].args
	p := newNode(t, len(all), proc.FreeAddrs(t, 1)[0], args[slices.Index(args, "-join"):slices.Index(args, "-expect")])
	require.NoError(t, p.start(b))
	p.must("ready")
	return p
}

func killAll(all []*process) {
	for _, p := range all {
		p.kill()
	}
}

// restartAll kills all nodes, starts them with the checkout and waits until they are ready.
func restartAll(t *testing.T, all []*process) {
	killAll(all)
	for _, p := range all {
		require.NoError(t, p.start(checkout))
	}
	for _, p := range all {
		p.must("ready")
	}
}

// reopen hands a stopped cluster to a subtest, and starts it with the checkout.
func reopen(t *testing.T, all []*process) []*process {
	for _, p := range all {
		p.t = t
	}
	restartAll(t, all)
	return all
}

func readFile(t *testing.T, path string) []byte {
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return b
}

// eventually polls on the test's goroutine, so cond may fail the test.
func eventually(t *testing.T, what string, cond func() bool) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for began := time.Now(); !cond(); <-tick.C {
		require.Less(t, time.Since(began), time.Minute, "waiting for: %s", what)
	}
}

// requireAgreement waits until all nodes, which have replicas, have applied the same index, and
// compares their hashes.
func requireAgreement(t *testing.T, all []*process) {
	t.Helper()
	eventually(t, "equal applied indexes", func() bool {
		first := all[0].status()
		for _, p := range all[1:] {
			s := p.status()
			if s.Applied != first.Applied {
				return false
			}
			require.Equal(t, first.Hash, s.Hash, "%s has diverged at index %d", p.name, s.Applied)
		}
		return true
	})
}

func awaitVersion(t *testing.T, all []*process, want int) {
	t.Helper()
	for _, p := range all {
		eventually(t, fmt.Sprint("version ", want, " on ", p.name), func() bool { return p.status().ClusterVersion == want })
	}
}

// snapshot makes the cluster write until each of the nodes has taken a new snapshot.
func snapshot(t *testing.T, all ...*process) {
	t.Helper()
	before := map[*process]string{}
	for _, p := range all {
		before[p] = p.newestSnapshot()
	}
	eventually(t, "new snapshots", func() bool {
		all[0].must("bulk")
		return !slices.ContainsFunc(all, func(p *process) bool { return p.newestSnapshot() == before[p] })
	})
}

func (p *process) newestSnapshot() string {
	names, err := filepath.Glob(filepath.Join(p.dir, "consensus", "raft", "*.snap"))
	require.NoError(p.t, err)
	require.NotEmpty(p.t, names)
	return names[len(names)-1]
}
