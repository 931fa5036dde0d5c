package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sys/unix"

	"github.com/clatter-go/clatter/internal/wait"
)

// smallPause makes a caller call about five times a second.
const smallPause = 150 * time.Millisecond

// atMost prints a figure, and returns an error if it is above its limit.
func atMost(name string, value, limit float64) error {
	fmt.Printf("  %s: %.3g (at most %g)\n", name, value, limit)
	if value > limit {
		return fmt.Errorf("%s: %.3g is above the limit of %g", name, value, limit)
	}
	return nil
}

// withLeases makes every host hold a lock of its own, beside its other loads.
func withLeases(loads plan) plan {
	for host := range loads {
		loads[host] = append(loads[host], load{Name: leaseName(host), Op: opHold, Hold: time.Hour})
	}
	return loads
}

func leaseName(host int) string { return "kept/" + hostName(host) }

// keptLeases returns an error unless each host has held the lock of withLeases without a break.
func keptLeases(reports []report) error {
	lost := 0
	for host, r := range reports {
		holds := r[leaseName(host)]
		if len(holds) == 0 {
			return fmt.Errorf("%s never got its lock", hostName(host))
		}
		lost += len(holds) - len(holds.succeeded())
	}
	return atMost("lost leases", float64(lost), 0)
}

// checkReads has a node without a replica ask for more large values than its link carries within their deadline.
// The reads that it gives up must leave room for other reads, and for its small calls.
func checkReads(ctx context.Context) error {
	const callers, size, length = 16, 200_000, 20 * time.Second
	check := func(c *cluster) error {
		fill := plan{noReplica: {
			{Name: "large", Op: opPut, Callers: callers, Count: 1, Size: size, Timeout: time.Minute},
			{Name: "read", Op: opPut, Count: 1, Timeout: time.Minute},
		}}
		if _, err := c.measure(time.Minute, fill); err != nil {
			return err
		}

		c.narrow.Store(true)
		from := time.Now()
		reports, err := c.measure(length, withLeases(plan{noReplica: {
			{Name: "large", Op: opGet, Callers: callers, Timeout: 2 * time.Second},
			{Name: "write", Op: opPut, Pause: smallPause},
			{Name: "read", Op: opGet, Pause: smallPause},
			{Name: "lock", Op: opLock, Pause: smallPause},
		}}))
		if err != nil {
			return err
		}

		r := reports[noReplica]
		used := float64(len(r["large"].succeeded())) * size / (narrowRate * length.Seconds())
		failures := []error{keptLeases(reports), atMost("capacity that no successful read used, %", 100-100*used, 70)}
		for _, name := range []string{"write", "read", "lock"} {
			stall := r[name].gaps(from, from.Add(length)).longest()
			failures = append(failures, atMost("longest time without a small "+name+", s", stall, 6))
		}
		return errors.Join(failures...)
	}

	var failures []error
	for _, v := range []variant{overUDP, overTCP} {
		fmt.Println("reads,", v)
		failures = append(failures, withCluster(ctx, v, 20*time.Millisecond, check))
	}
	return errors.Join(failures...)
}

// checkDrain has distant workers on a node without a replica drain a backlog of short tasks. They must stay busy.
func checkDrain(ctx context.Context) error {
	const workers, each, warmUp, length = 8, 40 * time.Millisecond, 3 * time.Second, 5 * time.Second
	fmt.Println("drain,", overUDP)
	return withCluster(ctx, overUDP, 80*time.Millisecond, func(c *cluster) error {
		// The workers can finish 1,600 of these 2,000 tasks.
		fill := plan{leader: {{Name: "submit", Queue: "backlog", Op: opSubmit, Callers: 200, Count: 10}}}
		if _, err := c.measure(time.Minute, fill); err != nil {
			return err
		}

		from := time.Now().Add(warmUp)
		drain := plan{noReplica: {{Name: "work", Queue: "backlog", Op: opWork, Callers: workers, Hold: each}}}
		reports, err := c.measure(warmUp+length, drain)
		if err != nil {
			return err
		}

		done := reports[noReplica]["work"].within(from, from.Add(length))
		busy := float64(len(done)) * each.Seconds() / (workers * length.Seconds())
		return atMost("idle share of the workers, %", 100-100*busy, 35)
	})
}

// checkBlip cuts off a busy node without a replica for 4 s, three times. It must keep its lease and soon write again.
func checkBlip(ctx context.Context) error {
	const outages, down, up, maxShift = 3, 4 * time.Second, 6 * time.Second, 2 * time.Second
	check := func(c *cluster) error {
		var loads plan
		for host := range loads {
			loads[host] = []load{
				{Name: "write", Op: opPut, Pause: smallPause},
				{Name: "more", Op: opPut, Callers: 10, Size: 2000, Pause: time.Second},
			}
		}
		if err := c.begin(time.Second+outages*(maxShift+down+up), withLeases(loads)); err != nil {
			return err
		}
		wait.Sleep(ctx, time.Second)

		var healed []time.Time
		for range outages {
			wait.Sleep(ctx, rand.N(maxShift)) // to meet any phase of the renewals
			c.cut.Store(true)
			wait.Sleep(ctx, down)
			c.cut.Store(false)
			healed = append(healed, time.Now())
			wait.Sleep(ctx, up)
		}
		reports, err := c.collect()
		if err != nil {
			return err
		}

		var recoveries samples
		for _, t := range healed {
			recoveries = append(recoveries, reports[noReplica]["write"].gaps(t, t.Add(up))[0])
		}
		return errors.Join(keptLeases(reports), atMost("median time until it writes again, s", recoveries.median(), 2))
	}

	fmt.Println("blip,", overUDP)
	err := withCluster(ctx, overUDP, 2*time.Millisecond, check)

	fmt.Println("blip,", overTCP)
	if !canLimitBackoff() {
		fmt.Println("  skipped: it needs Linux 6.15")
		return err
	}
	return errors.Join(err, withCluster(ctx, overTCP, 2*time.Millisecond, check))
}

// canLimitBackoff reports whether the kernel has the option with which clatter limits the pause between retransmissions.
func canLimitBackoff() bool {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		defer func() { _ = unix.Close(socket) }()
		_, err = unix.GetsockoptInt(socket, unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS)
	}
	return !errors.Is(err, unix.ENOPROTOOPT)
}
