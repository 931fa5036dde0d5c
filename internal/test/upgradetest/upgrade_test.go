//go:build upgrade && unix

package upgradetest

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

func TestUpgradeRollbackAndFinalizationUnderLoad(t *testing.T) {
	eachRelease(t, func(t *testing.T, r *release) { upgradeUnderLoad(t, r, r.start(t, 4), r.level) })
}

func TestAClusterThatHasHeldItsVersionSkipsOne(t *testing.T) {
	t.Parallel()
	r := releases[len(releases)-1]
	upgradeUnderLoad(t, r, startCluster(t, []string{r.agent, r.agent, r.agent, r.agent}), version.First)
}

// upgradeUnderLoad upgrades four nodes of the release from the given cluster version.
func upgradeUnderLoad(t *testing.T, r *release, all []*process, from int) {
	eventually(t, "a standby", func() bool { return all[3].status().Applied > 0 })
	rounds := 0
	rest := func(p *process) {
		n, err := strconv.Atoi(p.must("rest")) // fails if any call has failed
		require.NoError(t, err)
		rounds += n
	}
	// roll restarts every node with the build, by Leave and by kill -9 in turn.
	roll := func(build string, order []int, flags ...string) {
		for step, i := range order {
			p := all[i]
			if rest(p); step%2 == 0 {
				p.leave()
			}
			p.restart(build, flags...)
			p.must("load")
			eventually(t, "a replica on "+p.name, func() bool { return p.status().Applied > 0 })
			p.must("ready")
		}
	}
	for _, p := range all {
		p.must("load")
	}

	roll(checkout, []int{0, 1, 2, 3})
	snapshot(t, all...) // the release must be able to read what the checkout has written
	awaitVersion(t, all, from)
	roll(r.agent, []int{2, 0, 3, 1})
	roll(checkout, []int{3, 2, 1}, "-finalize-after", "1s")
	require.ErrorContains(t, all[1].fails("finalize"),
		fmt.Sprintf("version %d is required, but the cluster is at version %d: n0 has build level %d", version.Newest, from, r.level))
	require.Equal(t, map[string]int{"n0": r.level, "n1": version.Newest, "n2": version.Newest, "n3": version.Newest}, all[1].status().BuildLevels)
	roll(checkout, []int{0}, "-finalize-after", "1s")
	awaitVersion(t, all, version.Newest)
	snapshot(t, all[0])
	roll(checkout, []int{0})

	for _, p := range all {
		rest(p)
	}
	require.Equal(t, strconv.Itoa(rounds), all[0].must("count rounds"))
	requireAgreement(t, all)
	t.Logf("%d rounds of a lock, a write and a task, with no failed call", rounds)
}

func TestAClusterBootstrappedWithAReleaseNodeStaysAtItsVersion(t *testing.T) {
	eachRelease(t, bootstrapWithRelease)
}

func bootstrapWithRelease(t *testing.T, r *release) {
	all := startCluster(t, []string{checkout, checkout, r.agent}, "-finalize-after", "1h")
	for _, leader := range []*process{all[2], all[0]} {
		leader.must("lead")
		require.ErrorContains(t, all[1].fails("finalize"), fmt.Sprint("n2 has build level ", r.level))
	}
	all[2].restart(checkout)
	all[0].must("pad")
	awaitVersion(t, all, r.level)
	all[2].must("finalize")
	awaitVersion(t, all, version.Newest)
}

// stored returns the files that hold the replica, by path.
func (p *process) stored() map[string]string {
	files, root := map[string]string{}, os.DirFS(filepath.Join(p.dir, "consensus"))
	require.NoError(p.t, fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := fs.ReadFile(root, path)
		files[path] = string(b)
		return err
	}))
	return files
}

func TestTheReleaseIsRefusedAfterFinalizationAndItsDirectoryStaysIntact(t *testing.T) {
	eachRelease(t, refuseRelease)
}

func refuseRelease(t *testing.T, r *release) {
	all := startCluster(t, []string{checkout, checkout, checkout})
	all[0].must("add c")
	all[0].must("finalize")
	awaitVersion(t, all, version.Newest)
	late := all[2]
	late.must("ready")

	// Its log has the entry that raises the version.
	late.leave()
	before := late.stored()
	require.NoError(t, late.start(r.agent))
	require.Error(t, late.fails("ready 3s"))
	eventually(t, "the refusal in a log", func() bool {
		return strings.Contains(all[0].logged()+all[1].logged(), fmt.Sprintf("refused_node=n2 build_level=%d cluster_version=%d", r.level, version.Newest))
	})
	late.kill()
	require.Equal(t, before, late.stored())
	require.Equal(t, "2", all[0].must("add c"))

	// Its snapshot is of the new version.
	late.restart(checkout)
	snapshot(t, late)
	late.leave()
	before = late.stored()
	require.ErrorContains(t, late.start(r.agent), r.refusal())
	require.Equal(t, before, late.stored())

	late.restart(checkout)
	require.Equal(t, "3", late.must("add c"))
	require.Contains(t, late.status().Voters, late.name)
	requireAgreement(t, all)
}

func TestABackupFromBeforeFinalizationIsTheWayBack(t *testing.T) {
	eachRelease(t, restoreIntoRelease)
}

func restoreIntoRelease(t *testing.T, r *release) {
	before, after := filepath.Join(t.TempDir(), "before"), filepath.Join(t.TempDir(), "after")
	upgraded := r.start(t, 1)[0]
	upgraded.restart(checkout)
	for _, command := range []string{"add c", "backup " + before, "finalize", "add c", "backup " + after} {
		upgraded.must(command)
	}
	old := r.start(t, 1)[0]
	require.ErrorContains(t, old.fails("restore "+after), r.refusal())
	old.must("restore " + before)
	require.Equal(t, "1", old.must("count c"))
}
