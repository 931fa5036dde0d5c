package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// The rows in this file compare systems, each with its callers in three application processes.

// p99Part names the result that accompanies a rate.
const p99Part = "p99"

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

func firstWrite(_ context.Context, b *bench, d *deployment) error {
	return b.report("", milliseconds(d.started), "ms", "")
}

// reportLoad records the rate and the 99th percentile of the latency.
func (b *bench) reportLoad(l load, note string) error {
	return errors.Join(b.report("", l.rate, perSecond, note), b.report(p99Part, milliseconds(l.p99()), "ms", ""))
}

// rate spreads the callers over so many processes, of which the leader's is the first.
func rate(kind string, callers, processes int) sharedMeasurement {
	return func(ctx context.Context, b *bench, d *deployment) error {
		l, err := b.runLoad(ctx, d.apps[:processes], kind, callers)
		if err != nil {
			return err
		}
		return b.reportLoad(l, l.note())
	}
}

// handover counts only acquisitions by another caller than the last. A lock without a queue lets its
// holder take it again at once, which would otherwise count as speed.
func handover(ctx context.Context, b *bench, d *deployment) error {
	l, err := b.runLoad(ctx, d.apps, loadHandovers, 32)
	if err != nil {
		return err
	}
	changes, err := countHandovers(l.Holds)
	if err != nil {
		return err
	}
	return b.report("", l.rate*float64(changes)/float64(len(l.Holds)), perSecond, l.note())
}

func countHandovers(holds []Hold) (changes int, err error) {
	slices.SortFunc(holds, func(a, b Hold) int { return cmp.Compare(a.From, b.From) })
	for i := 1; i < len(holds); i++ {
		if holds[i].From < holds[i-1].To {
			return 0, errors.New("two callers held the lock at once")
		}
		if holds[i].Caller != holds[i-1].Caller {
			changes++
		}
	}
	return changes, nil
}

// warmUp lets a JIT compiler see writes, reads and locks.
func (b *bench) warmUp(ctx context.Context, d *deployment) error {
	warming := *b
	warming.Settings.Time, warming.Settings.Profile = b.peer.warmUp, ""
	_, err := warming.runLoad(ctx, d.apps, loadMixed, 32)
	return err
}

// watchLatency reports the median time from the start of a write at the leader until a watcher at a
// follower has its value.
func watchLatency(ctx context.Context, b *bench, d *deployment) error {
	writer, watcher := d.apps[0], d.apps[1]
	if _, err := ask[time.Time](ctx, writer, "Write", "first", 0); err != nil {
		return err
	}
	if _, err := ask[None](ctx, watcher, "Watch", None{}, 0); err != nil {
		return err
	}
	time.Sleep(200 * time.Millisecond) // for the watch to be established
	var took []float64
	for end := time.Now().Add(b.Settings.Time); len(took) == 0 || time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
		next := fmt.Sprint(len(took))
		began, err := ask[time.Time](ctx, writer, "Write", next, 0)
		if err != nil {
			return err
		}
		seen, err := ask[time.Time](ctx, watcher, "Seen", next, 0)
		if err != nil {
			return err
		}
		took = append(took, milliseconds(seen.Sub(began)))
	}
	return b.report("", median(took), "ms", "")
}

// overGRPC puts the callers in three further processes, as grpc-go clients without TLS.
func overGRPC(kind string, callers int) measurement {
	return func(ctx context.Context, b *bench) error {
		d, err := b.open(ctx, layout{API: true})
		if err != nil {
			return err
		}
		remote := d.layout
		remote.Remote = true
		if d.apps, err = d.launchApps(ctx, remote); err != nil {
			return err
		}
		return rate(kind, callers, members)(ctx, b, d)
	}
}

// failover kills the leader of a new cluster each time, with the system's default timers.
func failover(ctx context.Context, b *bench) error {
	for range b.Settings.Kills {
		d, err := b.open(ctx, layout{Failover: true})
		if err != nil {
			return err
		}
		took, err := b.killAndWrite(ctx, d)
		if err := errors.Join(err, b.close()); err != nil {
			return err
		}
		if err := b.report("", milliseconds(took), "ms", ""); err != nil {
			return err
		}
	}
	return nil
}

// killAndWrite returns the time from the kill until a caller at one of the other members has written.
func (b *bench) killAndWrite(ctx context.Context, d *deployment) (time.Duration, error) {
	// Election timeouts run from the last heartbeat, and a fixed wait would always end at the same point between two.
	time.Sleep(500*time.Millisecond + rand.N(200*time.Millisecond))
	if err := d.findLeader(ctx); err != nil {
		return 0, err
	}
	leader := d.apps[0].process
	if b.peer.serve != nil {
		leader = d.all[d.apps[0].number]
	}
	killed := time.Now()
	leader.kill()
	// Only the first answer matters: a follower of a library that forwards nothing never writes.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	written := make(chan time.Time, members)
	err := parallel(members-1, members, func(i int) error {
		at, err := ask[time.Time](ctx, d.apps[i+1], "Recover", None{}, 0)
		if err == nil {
			written <- at
			cancel()
		}
		return err
	})
	if len(written) == 0 {
		return 0, err
	}
	return (<-written).Sub(killed), nil
}
