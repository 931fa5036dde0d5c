package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/test/bench/child"
)

// The hosts of a cluster. The first three are the voters.
const (
	leader = iota
	follower
	otherFollower
	noReplica
	hosts

	voters = 3
)

func hostName(host int) string { return fmt.Sprint("h", host) }

// variant is a system and its transport.
type variant string

const (
	overUDP variant = "clatter over UDP"
	overTCP variant = "clatter over TCP"
	etcd    variant = "etcd"
)

// cluster is a running system.
type cluster struct {
	link
	processes [hosts]*child.Process
}

// withCluster forms a cluster whose hosts have a round trip of rtt, calls use, and removes the cluster.
func withCluster(ctx context.Context, v variant, rtt time.Duration, use func(*cluster) error) error {
	dir, err := os.MkdirTemp("/dev/shm", "clatter-network-") // in memory, so that only the network counts
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	c := &cluster{delay: rtt / 2}
	defer c.closeDevices()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	for host := range hosts {
		started := make(chan error)
		running.Go(func() { c.runHost(ctx, host, started) })
		if err := <-started; err != nil {
			return err
		}
	}
	running.Go(func() { c.run(ctx) })

	if err = c.form(v, dir); err == nil {
		err = use(c)
	}
	if err != nil {
		return fmt.Errorf("%s at %v: %w", v, rtt, err)
	}
	return nil
}

// runHost starts a host's process, and keeps it until ctx ends.
func (c *cluster) runHost(ctx context.Context, host int, started chan<- error) {
	// The process inherits this thread's namespace. The thread stays locked, so it ends with the goroutine.
	runtime.LockOSThread()
	device, err := enterNamespace(host)
	if err != nil {
		started <- err
		return
	}
	c.devices = append(c.devices, device)

	c.processes[host], err = child.Start(ctx, hostName(host), "", 1)
	started <- err
	if err == nil {
		<-ctx.Done()
		c.processes[host].Stop()
	}
}

// form returns when every host has taken a lock, and the first host leads.
func (c *cluster) form(v variant, dir string) error {
	for host, p := range c.processes {
		if err := child.Send(p, order{Start: &setup{Variant: v, Host: host, Dir: dir}}); err != nil {
			return err
		}
	}
	_, err := child.Collect[report](c.processes[:])
	return err
}

// plan has the loads that each host runs at the same time.
type plan [hosts][]load

// begin starts the loads, which run for d.
func (c *cluster) begin(d time.Duration, loads plan) error {
	for host, p := range c.processes {
		if err := child.Send(p, order{Time: d, Loads: loads[host]}); err != nil {
			return err
		}
	}
	return nil
}

// collect waits until the loads have ended, and returns each host's report.
func (c *cluster) collect() ([]report, error) { return child.Collect[report](c.processes[:]) }

// measure is begin and collect.
func (c *cluster) measure(d time.Duration, loads plan) ([]report, error) {
	if err := c.begin(d, loads); err != nil {
		return nil, err
	}
	return c.collect()
}
