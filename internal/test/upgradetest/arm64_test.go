//go:build upgrade && unix

package upgradetest

import (
	"flag"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/version"
)

var emulator = flag.String("arm64.emulator", "", "the program that runs arm64 executables, such as qemu-aarch64")

// Each kind of processor leads, stores every feature and sends a snapshot to the other. Then two nodes
// exchange their kinds, and open the directories that the other kind wrote.
func TestArm64AndAmd64ReplicasHaveEqualHashes(t *testing.T) {
	if *emulator == "" {
		t.Skip("it needs -arm64.emulator, which .ci/long arm64 sets")
	}
	require.Equal(t, "amd64", runtime.GOARCH)
	arm64 := &build{name: "arm64", level: checkout.level, dir: checkout.dir, arch: "arm64", programs: map[string]string{}}
	builds := []*build{checkout, arm64, checkout}
	for _, b := range builds {
		b.agent(t)
	}
	all := startCluster(t, builds, append(secretFile(t), "-standbys", "2", "-rare-snapshots")...)
	eventually(t, "the finalization", func() bool { return all[0].fails("finalize") == nil })
	awaitVersion(t, all, version.Newest)

	w, dir := newWorkload(t), t.TempDir()
	for i, p := range all {
		w.start(p, builds[i])
	}
	for i, p := range all[:2] {
		other := builds[1-i]
		p.must("lead")
		p.must("fill", filepath.Join(dir, p.name), strconv.Itoa(version.Newest))
		snapshot(t, p)
		all = append(all, join(t, all, other))
		w.start(all[len(all)-1], other)
	}
	for i, p := range all[:2] {
		w.replace(p, builds[1-i], true)
		p.must("verify", filepath.Join(dir, p.name), "busy")
	}
	concurrently(all, func(*process) []string { return []string{"stop-load"} })
	concurrently(all, func(*process) []string { return []string{"audit", w.journal} })
	requireAgreement(t, all)
	pairs := w.compareHashes().acrossBuilds
	require.Positive(t, pairs, "hashes of both kinds at one index")
	t.Logf("%d pairs of hashes from amd64 and arm64 are equal", pairs)
}
