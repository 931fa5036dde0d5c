//go:build upgrade && unix

package upgradetest

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

// In these tests a release stores datasets, and the checkout verifies them. Node n0 fills and verifies
// the first dataset of a cluster, and n1 the second, because some of the data names its node.

// fill stores a dataset with the features of a release, and returns the path of its manifest.
func (p *process) fill(r *build, options ...string) string {
	p.t.Helper()
	manifest := filepath.Join(p.t.TempDir(), p.name)
	p.must(append([]string{"fill", manifest, strconv.Itoa(r.level)}, options...)...)
	return manifest
}

func verify(all []*process, manifests []string, options ...string) {
	all[0].t.Helper()
	concurrently(all[:len(manifests)], func(p *process) []string {
		return append([]string{"verify", manifests[p.index]}, options...)
	})
}

// secretFile returns the flags for a new cluster secret.
func secretFile(t *testing.T) []string {
	return []string{"-secret-file", writeFile(t, "secret", t.TempDir()+" is unique and long enough\n")}
}

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// startForData starts three nodes that take a snapshot only when the test asks for one.
func startForData(t *testing.T, b *build, flags ...string) []*process {
	checkout.agent(t) // it must be compiled before the timers of a dataset start
	return b.start(t, 3, append(append(flags, "-rare-snapshots"), secretFile(t)...)...)
}

// restoreAndRestart restores a backup in a new cluster of the build, and restarts that with the
// checkout, which then replays the restore from the log.
func restoreAndRestart(t *testing.T, b *build, backup string) []*process {
	all := startForData(t, b)
	all[0].must("restore", backup)
	restartAll(t, all)
	return all
}

// recoverBest runs node.Recover on a copy of each directory, because it repairs a torn write. It returns
// the backup of the one that is furthest ahead, and that one's term and index.
func recoverBest(t *testing.T, b *build, all []*process) (backup string, position [2]int) {
	for _, p := range all {
		dir, file := t.TempDir(), filepath.Join(t.TempDir(), "recovered")
		require.NoError(t, os.CopyFS(dir, os.DirFS(p.dir)))
		var at [2]int
		for i, word := range strings.Fields(run(t, b.agent(t), "-dir", dir, "-recover-to", file)) {
			var err error
			at[i], err = strconv.Atoi(word)
			require.NoError(t, err)
		}
		if at[0] > position[0] || at[0] == position[0] && at[1] > position[1] {
			backup, position = file, at
		}
	}
	return backup, position
}

// parallel runs a parallel subtest.
func parallel(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		test(t)
	})
}

func TestTheLogOfAReleaseThatWasKilledUnderLoadOpens(t *testing.T) {
	t.Parallel()
	everyWriter(t, func(t *testing.T, r *build) {
		all, journal := startForData(t, r), writeFile(t, "journal", "")
		initial := all[0].newestSnapshot()
		manifests := []string{all[0].fill(r)}
		for _, p := range all {
			p.must("load", journal, "0s")
		}
		eventually(t, "1000 calls", func() bool { return bytes.Count(readFile(t, journal), []byte("\n")) >= 1000 })
		for _, p := range all {
			require.NoError(t, p.current().Signal(os.Kill), "%s has failed under load", p.name)
		}
		killAll(all)
		require.Equal(t, initial, all[0].newestSnapshot(), "the data must be in the log alone")

		byRelease, releaseEnd := recoverBest(t, r, all)
		byCheckout, checkoutEnd := recoverBest(t, checkout, all)
		require.Equal(t, releaseEnd, checkoutEnd, "the term and index at which Recover ends")
		check := func(all []*process, options ...string) {
			verify(all, manifests, options...)
			concurrently(all, func(*process) []string { return append([]string{"audit", journal}, options...) })
		}
		parallel(t, "directories", func(t *testing.T) { check(reopen(t, all)) })
		parallel(t, "recovered by the release", func(t *testing.T) { check(restoreAndRestart(t, checkout, byRelease), "restored") })
		parallel(t, "recovered by the checkout", func(t *testing.T) { check(restoreAndRestart(t, checkout, byCheckout), "restored") })
	})
}

// fillSnapshotAndLog returns a closed cluster that has one dataset in its snapshots and another in the
// log after them, and a backup of both.
func fillSnapshotAndLog(t *testing.T, r *build) (all []*process, manifests []string, backup string) {
	all, backup = startForData(t, r), filepath.Join(t.TempDir(), "backup")
	for range 6 { // so that the snapshot follows the dataset while its timers still run
		all[0].must("bulk")
	}
	first := all[0].fill(r)
	snapshot(t, all...)
	taken := all[0].newestSnapshot()
	manifests = []string{first, all[1].fill(r)}
	all[2].must("backup", backup)
	for _, p := range all {
		p.must("close")
	}
	killAll(all)
	require.Equal(t, taken, all[0].newestSnapshot(), "the second dataset must be in the log alone")
	return all, manifests, backup
}

func TestTheSnapshotsAndBackupsOfAReleaseOpen(t *testing.T) {
	t.Parallel()
	everyWriter(t, func(t *testing.T, r *build) {
		all, manifests, backup := fillSnapshotAndLog(t, r)
		recovered, _ := recoverBest(t, checkout, all)
		parallel(t, "directories", func(t *testing.T) { verify(reopen(t, all), manifests) })
		parallel(t, "backup", func(t *testing.T) { verify(restoreAndRestart(t, checkout, backup), manifests, "restored") })
		parallel(t, "recovered", func(t *testing.T) { verify(restoreAndRestart(t, checkout, recovered), manifests, "restored") })
		parallel(t, "restore in the log", func(t *testing.T) { verify(restoreAndRestart(t, r, backup), manifests, "restored") })
	})
}

func TestTheDataOfAReleaseSurvivesFinalization(t *testing.T) {
	t.Parallel()
	forBuilds(t, releasesWhere(func(level int) bool { return level < version.Newest && hasTurn(level) }), func(t *testing.T, r *build) {
		all, manifests, _ := fillSnapshotAndLog(t, r)
		restartAll(t, all)
		eventually(t, "the finalization", func() bool { return all[0].fails("finalize") == nil })
		awaitVersion(t, all, version.Newest)
		verify(all, manifests)
	})
}

func TestTheBackupStoreOfAReleaseOpens(t *testing.T) {
	t.Parallel()
	everyWriter(t, func(t *testing.T, r *build) {
		if r.level < version.Third {
			t.Skip("the release has no backup store")
		}
		for name, key := range map[string]string{"plain": "", "encrypted": writeFile(t, "key", strings.Repeat("0123456789abcdef", 4))} {
			parallel(t, name, func(t *testing.T) {
				all := startForData(t, r, "-dir", "", "-backup-dir", t.TempDir(), "-backup-key-file", key)
				manifests := []string{all[0].fill(r, "large")}
				for _, p := range all {
					p.leave()
				}
				restartAll(t, all)
				verify(all, manifests, "restored", "succeeded")
			})
		}
	})
}
