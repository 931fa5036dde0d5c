//go:build linux && procedures

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// recoveryLimit is how soon after a fault all workers must be busy again.
const recoveryLimit = 15 * time.Second

func TestOutagesStopNoProcessAndLoseNothing(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	f := newFleet(t, self, outageArg)
	f.startMachines()
	f.awaitBusy("the start")
	recovers := func(fault string) { assert.Less(t, f.awaitBusy(fault), recoveryLimit, "recovery from %s", fault) }

	f.changeAddresses("del")
	f.keepRunning(time.Minute)
	f.changeAddresses("add")
	recovers("the network outage")

	for i, isolated := range [][]int{f.running, {0}, f.running} {
		for _, host := range isolated {
			require.NoError(t, f.net.split([]int{host}, without(f.running, host)))
		}
		f.keepRunning(20 * time.Second)
		require.NoError(t, f.net.heal())
		recovers(fmt.Sprint("partition ", i+1))
	}

	writes := len(values(f.withFile(slowFile, time.Minute), "written"))
	t.Logf("%d keys were written during the slow fsyncs", writes)
	assert.GreaterOrEqual(t, writes, 15, "writes must continue on slow disks")
	recovers("the slow fsyncs")

	f.withFile(stalledFile, 90*time.Second)
	recovers("the stalled dependency")

	f.audit()
	f.stop(syscall.SIGTERM, 3)
}

// startMachines starts three instances that have a directory and choose their own address. Each
// machine has a second one, like that of Docker's bridge.
func (f *fleet) startMachines() {
	f.running = []int{0, 1, 2}
	for _, i := range f.running {
		require.NoError(f.t, f.net.addHost())
		host, name := f.net.hosts[i], fmt.Sprint("machine-", i)
		require.NoError(f.t, host.run("ip link add docker0 up type bridge", "ip address add 203.0.113.1/24 dev docker0"))
		cmd := host.command(f.program...)
		cmd.Dir = f.dir
		cmd.Env = []string{
			"GOMAXPROCS=1", "CLATTER_NAME=" + name, "CLATTER_DIR=" + name, "CLATTER_CLUSTER=outage", "CLATTER_SECRET_FILE=secret",
			"CLATTER_LISTEN=:26000", "CLATTER_JOIN=" + strings.Join(addresses(f.running...), ":26000,") + ":26000", "CLATTER_EXPECT=3",
		}
		p, err := startProcess(cmd, f.dir, name)
		require.NoError(f.t, err)
		f.procs = append(f.procs, p)
	}
}

// changeAddresses deletes or adds the main addresses, as systemd-networkd does when the switch goes off or on.
func (f *fleet) changeAddresses(verb string) {
	for i, host := range f.net.hosts {
		require.NoError(f.t, host.run(fmt.Sprintf("ip address %s %s/24 dev eth0", verb, addresses(i)[0])))
	}
}

// keepRunning waits for d, and fails the test if an instance has exited.
func (f *fleet) keepRunning(d time.Duration) {
	sleep(f.t.Context(), d)
	for _, p := range f.procs {
		require.NoError(f.t, p.alive())
	}
}

// withFile creates a control file for d, and returns the journal of that time.
func (f *fleet) withFile(name string, d time.Duration) []entry {
	f.write(name, "")
	since := len(f.journal())
	f.keepRunning(d)
	entries := f.journal()[since:]
	require.NoError(f.t, os.Remove(filepath.Join(f.dir, name)))
	return entries
}

// awaitBusy returns how long it takes until every instance has held the lock, written a key, submitted
// a task and had all its workers busy.
func (f *fleet) awaitBusy(after string) time.Duration {
	began, busy := time.Now(), fmt.Sprintf(queueState, workers, 0, 0)
	f.keepRunning(time.Second) // a handler that was stalled does not count as busy
	f.awaitNotes(len(f.journal()), map[string]string{"token": "", "written": "", "submitted": "", "long": busy, "dependent": busy})
	took := time.Since(began)
	f.t.Logf("%5.1fs until all workers were busy after %s", took.Seconds(), after)
	f.keepRunning(5 * time.Second)
	return took
}

// awaitNotes waits until every instance has noted each kind after an index of the journal, with the
// given value unless that is empty.
func (f *fleet) awaitNotes(since int, want map[string]string) {
	began := time.Now()
	for _, p := range f.procs {
		for kind, value := range want {
			for ; ; f.keepRunning(200 * time.Millisecond) {
				got := values(slices.DeleteFunc(f.journal()[since:], func(e entry) bool { return e.instance != p.name }), kind)
				if slices.Contains(got, value) || value == "" && len(got) > 0 {
					break
				}
				require.Less(f.t, time.Since(began), time.Minute, "%s notes %s %v, want %q", p.name, kind, slices.Compact(got), value)
			}
		}
	}
}

// audit checks that every acknowledged task finishes, and that every acknowledged write is stored.
func (f *fleet) audit() {
	tasks, done := values(f.journal(), "submitted"), fmt.Sprintf(queueState, 0, workers*len(f.procs), 0)
	f.write(finishFile, "")
	f.write(auditFile, "")
	f.awaitNotes(0, map[string]string{"long": done, "dependent": done, "audited": ""})
	f.awaitHandled(tasks)
	all := f.journal()
	require.Subset(f.t, values(all, "stored"), values(all, "written"))
	requireNoRepeats(f.t, all, "count") // a lost increment would be handed out again
	f.t.Logf("%d tokens, %d keys, %d tasks", len(values(all, "token")), len(values(all, "written")), len(tasks))
}
