package nodetest

import (
	"context"
	"strings"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
)

// Node returns node i. While it is down after a Crash that is nil; after a Restart it
// is another one than before.
func (c *Cluster) Node(i int) *node.Node {
	c.t.Helper()
	c.known(i)
	return c.nodes[i]
}

// Index returns the number of the node of that name, also while it is down.
func (c *Cluster) Index(name string) int {
	c.t.Helper()
	var names []string
	for i, n := range c.nodes {
		own := c.cfgs[i].Name
		if n != nil {
			own = n.Name() // it may be random, or have a client's suffix
		}
		if own == name {
			return i
		}
		names = append(names, own)
	}
	c.t.Fatalf("nodetest: no node is named %q: there are %s", name, strings.Join(names, ", "))
	return -1
}

// Network is the network under the cluster, for what the methods of Cluster do not
// cover. Its addresses are those of the nodes' Config.Listen.
func (c *Cluster) Network() *memnet.Net { return c.net }

// SetLinks gives every link, also those that SetLink has changed, the rule r. A delay
// below 50 µs counts as 50 µs.
func (c *Cluster) SetLinks(r memnet.Rule) {
	for from := range c.cfgs {
		for to := range c.cfgs {
			c.SetLink(from, to, r)
		}
	}
}

// SetLink gives the direction from -> to the rule r: what node from says to node to is
// delayed by Delay and up to Jitter more, lost with probability Drop and doubled with
// probability Dup. The other direction stays as it is. A Delay below 50 µs counts as
// 50 µs. It holds until it is set again; Heal does not change it.
func (c *Cluster) SetLink(from, to int, r memnet.Rule) {
	c.t.Helper()
	c.known(from, to)
	c.links[[2]int{from, to}] = r
	c.net.Set(c.addr(from), c.addr(to), atLeast(r))
}

// latency keeps the network from being perfect. QUIC ignores a round trip of no time
// at all, and paces for one of 100 ms instead: half a megabyte a second.
const latency = 50 * time.Microsecond

func atLeast(r memnet.Rule) memnet.Rule {
	r.Delay = max(r.Delay, latency)
	return r
}

// Partition cuts the nodes into groups that do not hear each other. A node that is in
// no group hears all of them and is heard. It replaces an earlier Partition; Isolate
// and OneWay stay.
func (c *Cluster) Partition(groups ...[]int) {
	c.t.Helper()
	var all [][]string
	in := map[int]bool{}
	for _, g := range groups {
		c.known(g...)
		var addrs []string
		for _, i := range g {
			if in[i] {
				c.t.Fatalf("nodetest: n%d is in two groups of the partition %v", i, groups)
			}
			in[i] = true
			addrs = append(addrs, c.addr(i))
		}
		all = append(all, addrs)
	}
	c.net.Partition(all...)
}

// Isolate cuts node i off from all others, in both directions.
func (c *Cluster) Isolate(i int) {
	c.t.Helper()
	c.known(i)
	for _, at := range c.sockets(i) {
		c.net.Isolate(at)
	}
}

// OneWay cuts what node from says to node to, and only that: from still hears to.
func (c *Cluster) OneWay(from, to int) {
	c.t.Helper()
	c.known(from, to)
	c.net.OneWay(c.addr(from), c.addr(to))
}

// Heal lifts every Partition, Isolate and OneWay. Links and pauses stay as they are.
func (c *Cluster) Heal() { c.net.Heal() }

// Pause is, for all others, a process that stands still for d: it returns at once, and
// for d nothing that node i says gets out and nothing reaches it. When d is over all of
// it arrives at once and in order, up to 8192 datagrams a socket, as from a process that
// goes on after SIGSTOP, a long collection of garbage or the migration of a machine.
//
// The node itself is not stopped, as all nodes of a test share one clock and one
// scheduler: its goroutines, its timers, its disk and the code under test run on. So it
// notices its lost leases during the pause, where a stopped process notices when it goes
// on, and what it says during the pause, such as the heartbeats of a leader that does not
// know yet, arrives late instead of never. A Crash ends the pause.
func (c *Cluster) Pause(i int, d time.Duration) {
	c.t.Helper()
	c.running(i)
	for _, at := range c.sockets(i) {
		c.net.Hold(at, d)
	}
}

// Crash stops nodes as a loss of power would: no word to the others, and what was not
// synced to the disk is gone. Close of the node runs, so that the code under test on it
// ends: contexts of holds and handlers are cancelled and calls return
// consensus.ErrClosed. Several nodes crash one after the other.
func (c *Cluster) Crash(which ...int) {
	c.t.Helper()
	c.running(which...)
	for _, i := range which {
		n := c.nodes[i]
		c.nodes[i] = nil
		c.Isolate(i) // not a word gets out
		if err := n.Close(); err != nil {
			c.t.Errorf("nodetest: close n%d: %v", i, err)
		}
		c.disks[i].Crash()
	}
}

// Restart starts nodes again on their disks, all at the same time, and returns when
// each is ready: name those together that need one another for a majority. It lifts an
// Isolate of them. A node that is still cut off, or without a majority, is not ready
// within a minute, which ends the test. It restarts what Crash, or the test by Leave or
// Close, has stopped.
func (c *Cluster) Restart(which ...int) {
	c.t.Helper()
	c.known(which...)
	for _, i := range which {
		if c.nodes[i] != nil && !closed(c.nodes[i]) {
			c.t.Fatalf("nodetest: restart of n%d, which runs: Crash, Leave or Close it first", i)
		}
	}
	for _, i := range which {
		for _, at := range c.sockets(i) {
			c.net.Rejoin(at)
		}
	}
	c.start(which...)
}

func closed(n *node.Node) bool {
	_, err := n.Status(context.Background())
	return err != nil // a node that runs always has a view
}

// known ends the test unless all of which are numbers of nodes.
func (c *Cluster) known(which ...int) {
	c.t.Helper()
	for _, i := range which {
		if i < 0 || i >= len(c.cfgs) {
			c.t.Fatalf("nodetest: there is no node %d: this cluster has 0 to %d", i, len(c.cfgs)-1)
		}
	}
}

// running ends the test unless all of which are nodes that run, or were not stopped by Crash.
func (c *Cluster) running(which ...int) {
	c.t.Helper()
	c.known(which...)
	for _, i := range which {
		if c.nodes[i] == nil {
			c.t.Fatalf("nodetest: n%d is down: Restart it first", i)
		}
	}
}

func (c *Cluster) all() (which []int) {
	for i := range c.cfgs {
		which = append(which, i)
	}
	return which
}

// addr is where node i listens; Configure may have moved it.
func (c *Cluster) addr(i int) string { return c.cfgs[i].Listen }
