//go:build upgrade && unix

package upgradetest

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

// Up to version 6, a fan-out leaves no memory for the writes of its own tasks.
func TestAStuckClusterDrainsAfterItsUpgradeAndSoDoesItsBackup(t *testing.T) {
	slow(t)
	r := releases[slices.IndexFunc(releases, func(r *build) bool { return r.level == version.Sixth })]
	checkout.agent(t)
	loadedClusters <- struct{}{}
	t.Cleanup(func() { <-loadedClusters })

	all := r.start(t, 3, "-rare-snapshots")
	all[0].must("mail limit")
	tasks := all[0].number("mail fan-out")
	startStuckWorker(t, all[0])
	backup := filepath.Join(t.TempDir(), "backup")
	all[0].must("backup", backup)

	restartAll(t, all)
	all[0].must("mail work")
	requireDrained(t, all[0], tasks)
	requireAgreement(t, all)
	killAll(all)

	restored := checkout.start(t, 1, "-rare-snapshots")[0]
	restored.must("mail limit")
	restored.must("restore", backup)
	require.ErrorContains(t, restored.fails("mail submit"), "memory_bytes")
	restored.must("mail work")
	requireDrained(t, restored, tasks)
}

// startStuckWorker starts a worker, and requires that the cluster has no memory for it or for a producer.
func startStuckWorker(t *testing.T, p *process) {
	t.Helper()
	p.must("mail work")
	eventually(t, "a refused receipt on "+p.name, func() bool { return p.number("mail refused") > 0 })
	require.Zero(t, p.number("mail done"))
	require.ErrorContains(t, p.fails("mail submit"), "memory_bytes")
}

func requireDrained(t *testing.T, p *process, tasks int) {
	t.Helper()
	eventually(t, "the end of the backlog", func() bool { return p.number("mail done") == tasks })
	require.Equal(t, tasks, p.number("mail receipts"))
	p.must("mail submit")
}
