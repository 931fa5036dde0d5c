//go:build linux && procedures

package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

func TestFleetKeepsItsStateWithoutDirectories(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	f := newFleet(t, self, instanceArg)
	for _, step := range []func(){
		func() { f.grow(3) },
		func() { f.deploy(1) },
		func() { f.deploy(3) },
		func() { f.grow(7) },
		func() { f.stop(syscall.SIGTERM, 9) },
		func() { f.stop(syscall.SIGTERM, 1); f.grow(3); f.awaitLog("nothing is lost") },
		func() { f.grow(7) },
		func() { f.stop(syscall.SIGTERM, 10); f.grow(3); f.awaitLog("nothing is lost") },
	} {
		step()
		f.awaitWork()
		requireNoRepeats(t, f.journal(), "count") // a lost increment would be handed out again
	}

	saved := f.journal()
	f.awaitBackup() // this one may have begun earlier
	f.awaitBackup()
	f.awaitWork()
	f.stop(syscall.SIGKILL, 3)
	crash := len(f.journal())
	f.grow(3)
	f.awaitLog("writes after it was taken are lost")
	f.awaitWork()
	f.deploy(1)
	f.awaitWork()

	kept := slices.Concat(saved, f.journal()[crash:])
	requireNoRepeats(t, kept, "count")
	tasks := values(kept, "submitted")
	f.awaitHandled(tasks)
	f.stop(syscall.SIGTERM, 3)
	all := f.journal()
	requireNoRepeats(t, all, "submitted")
	t.Logf("%d instances, %d tokens, %d epochs, %d tasks", len(f.procs), len(values(all, "token")), len(values(all, "epoch")), len(tasks))
}

func TestFleetRecoversFromCrashesAtNewAddresses(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	f := newFleet(t, self, instanceArg)
	var kept []entry
	since := 0
	crash := func(count int) { // the writes since the last backup may be lost
		f.awaitWork()
		kept = append(kept, f.journal()[since:]...)
		f.awaitBackup()
		f.awaitBackup()
		f.stop(syscall.SIGKILL, count)
		since = len(f.journal())
	}
	f.grow(3)
	crash(2)
	f.grow(2)
	f.awaitLog("the cluster continues with new voters")

	f.grow(7)
	crash(10)
	f.start(2)
	f.awaitPage("/livez")
	f.stop(syscall.SIGKILL, 1) // before the bootstrap
	f.grow(9)
	f.awaitLog("writes after it was taken are lost")
	f.awaitWork()
	f.stop(syscall.SIGTERM, 10)
	requireNoRepeats(t, append(kept, f.journal()[since:]...), "count")
}

func TestFleetExampleServesAndReturnsFromZero(t *testing.T) {
	t.Parallel()
	program, err := proc.Build(t.TempDir(), "examples/fleet")
	require.NoError(t, err)
	f := newFleet(t, program)
	f.start(1)
	f.awaitPage("/livez/replica") // before there is a cluster
	f.grow(2)
	f.awaitPage("/metrics")
	f.awaitPage("/ui/")
	f.stop(syscall.SIGTERM, 3)
	f.grow(3)
	f.awaitLog("nothing is lost")
	f.awaitLog("leading in epoch")
	f.awaitLog("report for")
	f.stop(syscall.SIGTERM, 3)
}

// entry is a line that an instance wrote with note.
type entry struct{ kind, instance, value string }

// journal returns all entries so far. It fails the test if the fence has refused a current holder.
func (f *fleet) journal() (entries []entry) {
	for line := range strings.Lines(f.read("journal")) {
		if words := strings.Fields(line); strings.HasSuffix(line, "\n") {
			entries = append(entries, entry{words[0], words[1], words[2]})
		}
	}
	require.Empty(f.t, values(entries, "refused"), "tokens that did not increase")
	return entries
}

func values(entries []entry, kind string) (all []string) {
	for _, e := range entries {
		if e.kind == kind {
			all = append(all, e.value)
		}
	}
	return all
}

func requireNoRepeats(t *testing.T, entries []entry, kind string) {
	t.Helper()
	seen := map[string]bool{}
	for _, v := range values(entries, kind) {
		require.False(t, seen[v], "%s %s was acknowledged twice", kind, v)
		seen[v] = true
	}
}

// awaitWork waits until every instance has submitted another task, and one of them has become the leader.
func (f *fleet) awaitWork() {
	since := len(f.journal())
	f.await("work and a leader", func() bool {
		entries, led := f.journal(), false
		for _, i := range f.running {
			wrote := func(kind string) func(entry) bool {
				return func(e entry) bool { return e.kind == kind && e.instance == f.procs[i].name }
			}
			if !slices.ContainsFunc(entries[since:], wrote("submitted")) {
				return false
			}
			led = led || slices.ContainsFunc(entries, wrote("epoch"))
		}
		return led
	})
}

func (f *fleet) awaitBackup() {
	list := func() []string {
		names, err := filepath.Glob(filepath.Join(f.dir, "backups", "*", "*.backup"))
		require.NoError(f.t, err)
		return names
	}
	old := list()
	f.await("a backup", func() bool {
		return slices.ContainsFunc(list(), func(name string) bool { return !slices.Contains(old, name) })
	})
}

func (f *fleet) awaitHandled(tasks []string) {
	f.await("every acknowledged task", func() bool {
		handled := values(f.journal(), "handled")
		return !slices.ContainsFunc(tasks, func(id string) bool { return !slices.Contains(handled, id) })
	})
}
