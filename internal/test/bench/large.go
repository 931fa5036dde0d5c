package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"
)

// largeCluster returns a row in which all nodes start together, without state and at the default pace.
// The voters are processes of their own, so that the leader's CPU time can be told apart.
func largeCluster(size int) measurement {
	return func(ctx context.Context, b *bench) error {
		began := time.Now()
		c, err := newClatter(b.Dir)
		b.cluster = c
		if err != nil {
			return err
		}
		if _, err := c.launchApps(ctx, c.layout); err != nil {
			return err
		}
		// Otherwise another node could be given a port that a voter has yet to bind.
		for _, address := range c.layout.Peers {
			if err := retry(ctx, func(context.Context) error { return checkBound(address) }); err != nil {
				return err
			}
		}
		if err := c.grow(ctx, size-members, false); err != nil {
			return err
		}
		if err := awaitMembers(ctx, c.nodes, size); err != nil {
			return err
		}
		return b.report("until each has written and sees all", time.Since(began).Seconds(), "s", "")
	}
}

// checkBound reads the kernel's table, because trying to bind the UDP port could take it from its owner.
func checkBound(address string) error {
	table, err := os.ReadFile("/proc/net/udp")
	if err == nil && !bytes.Contains(table, fmt.Appendf(nil, ":%04X ", netip.MustParseAddrPort(address).Port())) {
		return fmt.Errorf("no voter listens on %s", address)
	}
	return err
}

func idleCluster(size int) measurement {
	return func(ctx context.Context, b *bench) error {
		if err := largeCluster(size)(ctx, b); err != nil {
			return err
		}
		return b.reportIdle(ctx, b.cluster.(*clatterCluster))
	}
}

// awaitCalm waits until the gossip about the joins has ended, which is when the CPU time of this
// process is low, or has not fallen for a while.
func awaitCalm(ctx context.Context) {
	least := time.Hour
	for steady := 0; steady < 4 && ctx.Err() == nil; steady++ {
		before := cpuTime(nil)
		time.Sleep(2 * time.Second)
		if used := cpuTime(nil) - before; used < 300*time.Millisecond {
			return
		} else if used < least*9/10 || used > 2*time.Second {
			least, steady = used, 0
		}
	}
}

// reportIdle measures the CPU time of the idle cluster.
func (b *bench) reportIdle(ctx context.Context, c *clatterCluster) error {
	const idle = 10 * time.Second
	awaitCalm(ctx)
	if err := retry(ctx, c.leadAtFirst); err != nil {
		return err
	}
	leader := c.running()[0]
	leaderCPU, othersCPU := leader.cpu(), cpuTime(nil)
	time.Sleep(idle)
	leaderCPU, othersCPU = leader.cpu()-leaderCPU, cpuTime(nil)-othersCPU
	after, err := c.nodes[0].Status(ctx)
	if err != nil {
		return err
	}
	if after.Leader != memberName(0) {
		return fmt.Errorf("%s became the leader while the cluster was idle", after.Leader)
	}
	return errors.Join(
		b.report("idle leader", 100*leaderCPU.Seconds()/idle.Seconds(), ofACore, ""),
		b.report("each other idle node", 100*othersCPU.Seconds()/idle.Seconds()/float64(len(c.nodes)), ofACore, ""))
}
