//go:build linux && procedures

package cluster

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/forming"
	"github.com/clatter-go/clatter/internal/test/kit/proc"
)

const (
	strict       = "CLATTER_BACKUP_STRICT=true"
	generation   = `(\d{8}-[0-9a-f]+)` // how messages name the files of one
	storeIsTaken = "another cluster of the same name owns the backup store"
)

// TestOperator follows the procedures of docs/operate/backups.md, and those under "What needs a person" in docs/runbooks/forming.md.
func TestOperator(t *testing.T) {
	cli, err := proc.Build(t.TempDir(), "node/cmd/clatter")
	require.NoError(t, err)
	for name, procedure := range map[string]func(operator){
		"RehearsesARestore":            rehearseARestore,
		"MovesAStore":                  moveAStore,
		"MovesAStrictStore":            func(o operator) { o.set(strict); moveAStore(o) },
		"FreesTheStoreAfterARecovery":  freeTheStoreAfterARecovery,
		"ClearsATrialFromTheFolder":    clearATrialFromTheFolder,
		"ChoosesOneSideOfAFork":        chooseOneSideOfAFork,
		"ResumesAPausedCluster":        resumeAPausedCluster,
		"BringsANewKeyToAStrictFleet":  bringANewKeyToAStrictFleet,
		"RescuesAReplicaWithoutLeader": rescueAReplicaWithoutALeader,
		"RemovesASilentAddress":        removeASilentAddress,
		"RollsForwardToDirectories":    rollForwardToDirectories,
		"KeepsOneOfTwoClusters":        keepOneOfTwoClusters,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			procedure(newOperator(t, cli))
		})
	}
}

// rehearse starts production, and runs a trial on the store "copy". Then production writes "new".
func rehearse(o operator) {
	o.produce("backups")
	o.copyFolder("backups", "copy")
	trial := o.elsewhere("copy")
	trial.start(3)
	trial.requireValue("old")
	trial.put("trial")
	o.requireValue("old")
	trial.stop(syscall.SIGTERM, 3)
	o.put("new")
}

func rehearseARestore(o operator) {
	rehearse(o)
	o.moveAway(o.path("copy"))
	o.awaitHealthy()
	o.requireAfterRestart("new")
}

func moveAStore(o operator) {
	o.produce("backups")
	o.copyFolder("backups", "moved")
	o.put("new")
	o.store = "moved"
	o.deploy(1)
	o.awaitHealthy()
	o.awaitSaved("moved")
	o.moveAway(o.path("backups/fleet"))
	o.requireAfterRestart("new")
}

func freeTheStoreAfterARecovery(o operator) {
	o.dirs = true
	o.produce("backups")
	o.stop(syscall.SIGKILL, 3)
	o.clatter(0, "recover", o.procs[0].name, "recovered.backup")
	o.store = ""
	o.grow(3)
	o.clatter(o.newest(), "backup", "restore", "--yes", "recovered.backup")
	o.store = "backups"
	for _, host := range o.running {
		o.halt(syscall.SIGTERM, host)
		o.resume(host)
		o.requireValue("old")
	}
	o.put("new")

	o.awaitDoctor(o.newest(), storeIsTaken+".*move its files away")
	o.moveAway(o.path("backups/fleet"))
	o.awaitSaved("backups")
	o.awaitHealthy()

	o.stop(syscall.SIGTERM, 3)
	o.start(3) // with empty directories
	o.clatter(o.newest(), "backup", "allow-restore", "--yes")
	o.requireValue("new")
}

func clearATrialFromTheFolder(o operator) {
	rehearse(o)
	o.copyFolder("backups", "copy")
	o.store = "copy"
	o.deploy(1)
	o.requireValue("new")

	trial := o.awaitDoctor(o.newest(), storeIsTaken+".*?"+generation)[1]
	o.moveAway(o.files("copy", trial+"*")...)
	o.awaitSaved("copy")
	o.awaitHealthy()
	o.requireAfterRestart("new")
}

func chooseOneSideOfAFork(o operator) {
	rehearse(o)
	time.Sleep(2 * forming.ClaimSilence) // a backup soon after the trial's end is no fork
	o.stop(syscall.SIGTERM, 3)
	o.copyFolder("backups", "copy")
	o.store = "copy"
	o.start(3)

	trial := o.awaitAdvice(o.newest(), "the history in the backup store has forked.*ran on after.*?"+generation)[1]
	o.moveAway(o.files("copy", trial+"*")...)
	o.requireValue("new")
}

func resumeAPausedCluster(o operator) {
	o.produce(o.grant("key"))
	o.moveAway(o.path("key"))
	o.put("unsaved")
	production, stray := []int{0, 1, 2}, []int{3, 4, 5}
	o.store = "backups"
	o.set("CLATTER_JOIN=" + strings.Join(addresses(stray...), o.port+",") + o.port)
	for range stray { // each is cut off before it starts
		require.NoError(o.t, o.net.addHost())
	}
	require.NoError(o.t, o.net.split(production, stray))
	o.grow(3)
	o.put("stray")
	require.NoError(o.t, o.net.heal())

	later := o.awaitAdvice(0, `a later generation may have issued higher tokens \(generation (\d+).*move the files`)[1]
	o.clatter(0, "backup", "save", "--stale", "paused.backup")
	o.halt(syscall.SIGTERM, stray...)
	o.running, o.env = production, nil
	o.publishSeeds()
	o.moveAway(o.files("backups", fmt.Sprintf("%08s-*", later))...)
	o.grant("key")
	o.requireValue("unsaved")
	o.requireAfterRestart("unsaved")
}

func bringANewKeyToAStrictFleet(o operator) {
	o.set(strict)
	o.produce(o.grant("key"))
	o.moveAway(o.path("key"))
	o.awaitAdvice(o.newest(), "the cluster is strict")
	o.store = o.grant("new-key")
	o.start(1)

	o.awaitAdvice(o.newest(), "the cluster is strict.*voters promote")
	o.awaitStandby(o.newest())
	o.clatter(o.newest(), "voters", "promote", o.procs[o.newest()].name)
	o.stop(syscall.SIGTERM, 1)
	o.requireValue("old")
	o.deploy(1)
	o.awaitHealthy()
}

func (o operator) awaitStandby(host int) {
	o.awaitText("voters", o.procs[host].name+" standby", func() string {
		out, _ := o.try(host, "voters")
		return out
	})
}

func rescueAReplicaWithoutALeader(o operator) {
	seeds, replica := []int{0, 1, 2}, 3
	o.store = ""
	o.set("CLATTER_JOIN_COMPLETE=false", "CLATTER_JOIN="+strings.Join(addresses(seeds...), o.port+",")+o.port)
	o.grow(3)
	o.put("history")
	o.grow(1)
	o.awaitStandby(replica)
	require.NoError(o.t, o.net.split(seeds, []int{replica}))
	o.halt(syscall.SIGKILL, seeds...)
	o.resume(seeds...)
	o.awaitReady(seeds...)
	require.NoError(o.t, o.net.heal())

	o.awaitAdvice(replica, "keeps a state that .* may lack.*backup save .*--stale")
	o.clatter(replica, "backup", "save", "--stale", "history.backup")
	o.clatter(seeds[0], "backup", "restore", "--yes", "history.backup")
	o.halt(syscall.SIGKILL, replica)
	o.resume(replica)
	o.requireValue("history")
}

func removeASilentAddress(o operator) {
	o.produce("backups")
	o.stuck = []int{0}
	o.stop(syscall.SIGKILL, 3)
	o.start(3)

	o.awaitAdvice(o.newest(), "bootstrap waits until .*"+addresses(0)[0]+".* answer.*remove")
	o.stuck = nil
	o.publishSeeds()
	o.requireValue("old")
}

func rollForwardToDirectories(o operator) {
	o.produce("backups")
	o.dirs = true
	o.deploy(1)
	o.dirs = false
	o.grow(1)
	o.stop(syscall.SIGTERM, 1)
	o.start(1)

	o.awaitAdvice(o.newest(), "cannot replace it without a Dir")
	o.dirs = true
	for range o.running {
		o.start(1)
		o.awaitReady(o.newest())
		o.stop(syscall.SIGTERM, 1)
	}
	o.requireValue("old")
}

func keepOneOfTwoClusters(o operator) {
	o.dirs = true
	o.store = ""
	o.write("late-seeds", "# none yet\n")
	o.set("CLATTER_JOIN=file://"+o.path("late-seeds"), "CLATTER_JOIN_COMPLETE=false", "CLATTER_EXPECT=1", "CLATTER_FOUND_ALONE=true")
	values := []string{"wanted", "unwanted"}
	for _, value := range values {
		o.grow(1)
		o.put(value)
	}
	o.write("late-seeds", o.read("seeds"))

	for host, value := range values {
		o.awaitDoctor(host, "a second cluster.*save a backup of each")
		o.clatter(host, "backup", "save", value+".backup")
		o.clatter(host, "backup", "inspect", value+".backup")
		require.Equal(o.t, value, o.clatter(host, "kv", "get", "k"))
	}
	o.halt(syscall.SIGTERM, 1)
	o.moveAway(o.path(o.procs[1].name))
	o.set("CLATTER_EXPECT=0", "CLATTER_FOUND_ALONE=false")
	o.resume(1)
	o.requireValue("wanted")
}
