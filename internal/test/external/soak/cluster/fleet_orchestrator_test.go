//go:build linux && procedures

package cluster

import (
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var previous = flag.String("fleet.previous", "", "this package's test binary of an earlier release, which every second instance then runs")

// gracePeriod is what the manifests of examples/fleet allow for a stop.
const gracePeriod = 30 * time.Second

// fleet runs a program as a Deployment does: each instance has a new name and a new address.
// A file of seeds stands for the headless Service.
type fleet struct {
	t       *testing.T
	dir     string
	name    string // the prefix of the instances' names
	port    string // with its colon
	net     *network
	procs   []*process // by host
	running []int      // hosts, oldest first
	stuck   []int      // hosts that the seeds list, although nothing runs there

	// These apply to the instances that start next.
	program []string
	env     []string // overrides the default settings
	store   string   // the directory for backups, if any
	dirs    bool     // each gets a data directory
}

func newFleet(t *testing.T, program ...string) *fleet {
	return newFleetIn(t, t.ArtifactDir(), program...)
}

func newFleetIn(t *testing.T, dir string, program ...string) *fleet {
	net, err := newNetwork(0)
	require.NoError(t, err)
	t.Cleanup(net.close)
	f := &fleet{t: t, dir: dir, name: "fleet-", port: ":7946", program: program, store: "backups", net: net}
	require.NoError(t, os.MkdirAll(filepath.Join(f.dir, "backups"), 0o700))
	f.write("secret", rand.Text())
	f.write("journal", "")
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("logs of the running instances (-artifacts keeps all):\n%s", f.logs())
		}
		for _, p := range f.procs {
			p.close()
		}
	})
	return f
}

func (f *fleet) write(name, text string) {
	path := filepath.Join(f.dir, name)
	require.NoError(f.t, os.WriteFile(path+".new", []byte(text), 0o600))
	require.NoError(f.t, os.Rename(path+".new", path))
}

func (f *fleet) read(name string) string {
	text, err := os.ReadFile(filepath.Join(f.dir, name))
	require.NoError(f.t, err)
	return string(text)
}

func (f *fleet) logs() string {
	var all strings.Builder
	for _, i := range f.running {
		all.WriteString(f.read(f.procs[i].name + ".log"))
	}
	return all.String()
}

func (f *fleet) publishSeeds() {
	f.write("seeds", strings.Join(append(addresses(slices.Concat(f.running, f.stuck)...), ""), f.port+"\n"))
}

// start adds instances without waiting for them.
func (f *fleet) start(count int) {
	for i := range count {
		f.running = append(f.running, len(f.procs)+i)
	}
	f.publishSeeds()
	for range count {
		if len(f.net.hosts) == len(f.procs) {
			require.NoError(f.t, f.net.addHost())
		}
		f.procs = append(f.procs, f.launch(len(f.procs)))
	}
}

// launch starts the instance of a host.
func (f *fleet) launch(host int) *process {
	name := fmt.Sprint(f.name, host)
	program := f.program
	if *previous != "" && host%2 == 1 && slices.Contains(program, instanceArg) {
		program = []string{*previous, instanceArg}
	}
	cmd := f.net.hosts[host].command(program...)
	cmd.Dir = f.dir
	cmd.Env = append([]string{
		"GOMAXPROCS=1", "TMPDIR=" + f.dir, "CLATTER_NAME=" + name, "CLATTER_CLUSTER=fleet", "CLATTER_SECRET_FILE=secret",
		"CLATTER_LISTEN=" + f.port, "CLATTER_ADVERTISE=" + addresses(host)[0], "CLATTER_TCP=accept",
		"CLATTER_JOIN=file://" + filepath.Join(f.dir, "seeds"), "CLATTER_JOIN_COMPLETE=true", "CLATTER_EXPECT=3",
		fmt.Sprint("CLATTER_IN_MEMORY=", !f.dirs),
	}, f.env...)
	if f.store != "" {
		cmd.Env = append(cmd.Env, "CLATTER_BACKUP_DIR="+f.store, "CLATTER_BACKUP_INTERVAL=2s")
	}
	if f.dirs {
		cmd.Env = append(cmd.Env, "CLATTER_DIR="+name)
	}
	p, err := startProcess(cmd, f.dir, name)
	require.NoError(f.t, err)
	return p
}

// halt signals instances together, and waits for their exit. They stay listed.
func (f *fleet) halt(s syscall.Signal, hosts ...int) {
	for _, i := range hosts {
		require.NoError(f.t, f.procs[i].signal(s))
	}
	for _, i := range hosts {
		require.NoError(f.t, f.procs[i].wait(s))
	}
}

// resume starts halted instances again, with their names, addresses and directories.
func (f *fleet) resume(hosts ...int) {
	for _, i := range hosts {
		f.procs[i] = f.launch(i)
	}
}

// grow adds instances and waits until all are ready.
func (f *fleet) grow(count int) {
	f.start(count)
	f.awaitPage("/readyz")
}

// stop signals the oldest instances together, since those are the voters, and waits for their exit.
func (f *fleet) stop(s syscall.Signal, count int) {
	began := time.Now()
	f.halt(s, f.running[:count]...)
	require.Less(f.t, time.Since(began), gracePeriod)
	f.t.Logf("%5.1fs %d of %d %v", time.Since(began).Seconds(), count, len(f.running), s)
	f.running = f.running[count:]
	f.publishSeeds()
}

// deploy replaces all instances, with surge more of them at a time.
func (f *fleet) deploy(surge int) {
	for range len(f.running) / surge {
		f.grow(surge)
		f.stop(syscall.SIGTERM, surge)
	}
}

// await polls done. No instance may exit meanwhile.
func (f *fleet) await(what string, done func() bool) {
	began := time.Now()
	for poll := time.Tick(200 * time.Millisecond); !done(); <-poll {
		for _, i := range f.running {
			require.NoError(f.t, f.procs[i].alive())
		}
		require.Less(f.t, time.Since(began), patience, "wait for %s", what)
	}
	f.t.Logf("%5.1fs %s, with %d running", time.Since(began).Seconds(), what, len(f.running))
}

func (f *fleet) awaitPage(path string) {
	f.await(path, func() bool {
		return !slices.ContainsFunc(f.running, func(i int) bool {
			return f.net.hosts[i].run("curl -fs --noproxy * --max-time 5 http://127.0.0.1:8081"+path) != nil
		})
	})
}

func (f *fleet) awaitLog(text string) {
	f.await(fmt.Sprintf("%q in a log", text), func() bool { return strings.Contains(f.logs(), text) })
}
