//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/clatter-go/clatter/internal/test/external/soak"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// Hosts 0 to 4 are the nodes of the home site, and the last one is the far site.
const (
	nodes = 5
	far   = nodes

	standbys = 2 // so every node of the home site has a replica
)

var (
	homeHosts    = []int{0, 1, 2, 3, 4}
	gatewayHosts = []int{1, 2, far}
	allHosts     = append(slices.Clone(homeHosts), far)
)

// patience limits every wait. It is far above what recovery takes, also on a busy machine.
const patience = 3 * time.Minute

// cluster controls the workers of a run.
type cluster struct {
	Config
	net     *network
	history *soak.History
	epoch   time.Duration
	root    string // the directory of the run; Dir is below it in a later phase
	data    string // has the data directories
	idle    bool   // the workers run no workload
	procs   [nodes + 1]*process
	starts  [nodes + 1]int
}

func nodeName(i int) string {
	if i == far {
		return event.Far
	}
	return fmt.Sprint("n", i)
}

func (c *cluster) now() time.Duration   { return event.Clock() - c.epoch }
func (c *cluster) program() string      { return filepath.Join(c.root, "worker") }
func (c *cluster) backupFile() string   { return filepath.Join(c.root, "backup") }
func (c *cluster) dataDir(i int) string { return filepath.Join(c.data, nodeName(i)) }

func (c *cluster) log(line string) {
	_, _ = fmt.Fprintf(c.Log, "%s %6.1fs %s\n", time.Now().Format(time.TimeOnly), c.now().Seconds(), line)
}

// running returns the names of the current processes.
func (c *cluster) running() (names []string) {
	for _, p := range c.procs {
		names = append(names, p.name)
	}
	return names
}

// start starts a worker on each host. Only the first start of a node may bootstrap its site.
func (c *cluster) start(hosts ...int) error {
	for _, i := range hosts {
		peers, expect := homeHosts, 0
		if i == far {
			peers = []int{far}
		}
		c.starts[i]++
		if c.starts[i] == 1 {
			expect = len(peers)
		}
		name := fmt.Sprintf("%s.%d", nodeName(i), c.starts[i])
		cmd := c.net.hosts[i].command(c.program(),
			"-proc", name, "-dir", c.dataDir(i), "-branches", filepath.Join(c.Dir, "branches"),
			"-host", addresses(i)[0], "-peers", strings.Join(addresses(peers...), " "),
			"-gateways", strings.Join(addresses(gatewayHosts...), " "),
			"-expect", strconv.Itoa(expect), "-epoch", c.epoch.String(), fmt.Sprint("-small-log=", c.SmallLog),
			"-backup", c.backupFile(), fmt.Sprint("-idle=", c.idle))
		if name != Survivor {
			cmd.Env = append(cmd.Environ(), "GOMAXPROCS=1") // waking idle threads costs much of the CPU time
		}
		p, err := startProcess(cmd, c.Dir, name)
		if err != nil {
			return err
		}
		c.procs[i] = p
	}
	return nil
}

func (c *cluster) signal(s syscall.Signal, hosts ...int) (err error) {
	for _, i := range hosts {
		err = errors.Join(err, c.procs[i].signal(s))
	}
	return err
}

// stop signals the workers together, and waits until they have exited.
func (c *cluster) stop(s syscall.Signal, hosts ...int) error {
	err := c.signal(s, hosts...)
	for _, i := range hosts {
		err = errors.Join(err, c.procs[i].wait(s))
	}
	return err
}

// execute sends a command to workers and waits until they have finished it.
func (c *cluster) execute(ctx context.Context, command event.Command, hosts ...int) error {
	since := c.now()
	for _, i := range hosts {
		if _, err := fmt.Fprintln(c.procs[i].input, command); err != nil {
			return fmt.Errorf("send %s to %s: %w", command, c.procs[i].name, err)
		}
	}
	return c.await(ctx, "the command "+string(command), func() (busy []string) {
		for _, i := range hosts {
			if c.history.Latest(event.Done, c.procs[i].name).End < since {
				busy = append(busy, c.procs[i].name)
			}
		}
		return busy
	})
}

// await follows the history until missing returns nothing. All workers must keep running meanwhile.
func (c *cluster) await(ctx context.Context, what string, missing func() []string) error {
	for start := time.Now(); ; sleep(ctx, 500*time.Millisecond) {
		err := errors.Join(context.Cause(ctx), c.history.Load(c.Dir))
		for _, p := range c.procs {
			err = errors.Join(err, p.alive())
		}
		if err != nil {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
		switch left := missing(); {
		case len(left) == 0:
			c.log(fmt.Sprintf("  %s took %.1fs", what, time.Since(start).Seconds()))
			return nil
		case time.Since(start) > patience:
			return fmt.Errorf("wait for %s: still missing after %v:\n\t%s", what, patience, strings.Join(left, "\n\t"))
		}
	}
}

// close ends the workers that still run.
func (c *cluster) close() {
	for _, p := range c.procs {
		if p != nil {
			p.close()
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
