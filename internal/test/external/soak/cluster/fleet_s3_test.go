//go:build linux && procedures

package cluster

import (
	"crypto/rand"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

var s3Release = flag.String("s3.release", "", "the source of the release from which the fleet on S3 is upgraded")

func TestS3FleetIsUpgradedAndRolledBack(t *testing.T) {
	if *s3Release == "" {
		t.Skip("it needs the release and the server that `.ci/long fleet-s3` provides")
	}
	root, err := filepath.Abs("../../../../..")
	require.NoError(t, err)
	run := func(args ...string) {
		out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	build := func(tree string) []string {
		const module = "node/backup/s3backup"
		program := filepath.Join(t.TempDir(), "fleet")
		run("go", "-C", filepath.Join(tree, module), "build", "-o", program, filepath.Join(root, module, "testdata/fleet/main.go"))
		return []string{program}
	}
	released, current := build(*s3Release), build(root)
	run(current[0], "make-bucket")
	cli, err := proc.Build(t.TempDir(), "node/cmd/clatter")
	require.NoError(t, err)

	for _, mode := range []string{"CLATTER_BACKUP_STRICT=false", strict} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			f := operator{newFleet(t), cli}
			f.set(mode, "S3_SOCKET="+os.Getenv("S3_SOCKET"), "S3_PREFIX="+rand.Text(), "CLATTER_BACKUP_KEY="+rand.Text(), "CLATTER_FINALIZE_AFTER=1h")
			lastCrash := 0 // a position in the journal
			rolling := func() { f.deploy(1) }
			recreate := func() { f.stop(syscall.SIGTERM, 3); f.grow(3) }
			crash := func() { f.stop(syscall.SIGKILL, 3); lastCrash = len(f.journal()); f.grow(3) }
			for _, step := range []struct {
				program []string
				deploy  func()
			}{
				{released, func() { f.grow(3); f.put("kept") }},
				{current, rolling},
				{released, rolling},
				{current, recreate},
				{released, recreate},
				{current, crash},
				{released, crash},
				{current, func() { f.deploy(3) }},
				{current, func() { f.clatter(f.newest(), "version", "finalize", "--yes"); recreate() }},
			} {
				f.program = step.program
				step.deploy()
				f.awaitCounts()
				f.requireValue("kept")
				requireIncreasing(t, values(f.journal(), "token"))
				requireIncreasing(t, values(f.journal()[lastCrash:], "count")) // only a crash may lose writes
			}
			f.awaitHealthy()
			t.Logf("%d instances, %d writes", len(f.procs), len(values(f.journal(), "count")))
		})
	}
}

// awaitCounts waits until every instance has incremented the counter.
func (f *fleet) awaitCounts() {
	for _, i := range f.running {
		f.await("a write of "+f.procs[i].name, func() bool {
			return slices.ContainsFunc(f.journal(), func(e entry) bool { return e.instance == f.procs[i].name })
		})
	}
}

func requireIncreasing(t *testing.T, numbers []string) {
	t.Helper()
	var last uint64
	for _, text := range numbers {
		number, err := strconv.ParseUint(text, 10, 64)
		require.NoError(t, err)
		require.Greater(t, number, last)
		last = number
	}
}
