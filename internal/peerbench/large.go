package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/node"
)

// largeCluster returns a row that grows a cluster to size, step nodes at a time. The voters are
// processes of their own, so that the leader's CPU time can be told apart.
func largeCluster(size, step int, pace node.Pace) func(context.Context, *bench) error {
	return func(ctx context.Context, b *bench) error {
		b.peer.start = func(ctx context.Context, dir string, killable bool) (cluster, error) {
			return startClatterAt(ctx, dir, killable, pace)
		}
		c, err := b.openClatter(ctx, true)
		if err != nil {
			return err
		}
		first, err := c.nodes[0].Status(ctx)
		if err != nil {
			return err
		}
		began := time.Now()
		for total := step; total <= size; total += step {
			if err := c.grow(ctx, total-members, false); err != nil {
				return err
			}
			if err := awaitMembers(ctx, c.nodes, total); err != nil {
				return err
			}
		}
		if err := b.report("until each has written and sees all", time.Since(began).Seconds(), "s", ""); err != nil {
			return err
		}
		return b.reportIdle(ctx, c, first.Term)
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

// reportIdle measures the CPU time of the idle cluster. firstTerm is the Raft term before it grew.
func (b *bench) reportIdle(ctx context.Context, c *clatterCluster, firstTerm uint64) error {
	const idle = 10 * time.Second
	awaitCalm(ctx)
	grown, err := c.nodes[0].Status(ctx)
	if err != nil {
		return err
	}
	if err := retry(ctx, c.leadAtFirst); err != nil {
		return err
	}
	leader := c.servers()[0]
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
		b.report("elections", float64(grown.Term-firstTerm), "", ""),
		b.report("idle leader", 100*leaderCPU.Seconds()/idle.Seconds(), ofACore, ""),
		b.report("each other idle node", 100*othersCPU.Seconds()/idle.Seconds()/float64(len(c.nodes)), ofACore, ""))
}
