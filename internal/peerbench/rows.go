package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// measurement runs a row and reports its results.
type measurement func(context.Context, *bench) error

// row is a line of the tables. Its name is a group, and a size after a slash.
type row struct {
	name, title string
	shared      measurement // runs on the job's cluster
	alone       measurement // instead of shared: has a process of its own, and starts what it needs
	suite       *suite      // instead of both
	own         bool        // has no peers, and is in a table of its own
	once        bool        // runs only in one round; not for shared rows
	extra       bool        // is not in docs/benchmarks.md, and runs only on request
}

const (
	headlineRows = "lock,write/64,read/64,failover" // in the README
	chartRows    = "lock/64,handover,write/256,read/64,failover,tasks"
)

var rows = []row{
	{name: "start", title: "Start until the first write", shared: firstWrite},
	{name: "lock/1", title: "Lock and unlock, 1 caller", shared: locks(1)},
	{name: "lock/64", title: "Lock and unlock, 64 callers", shared: locks(64)},
	{name: "lock/async-1", title: "Lock and unlock, 1 caller, `AsyncUnlock`", shared: asyncLocks(1)},
	{name: "lock/async-64", title: "Lock and unlock, 64 callers, `AsyncUnlock`", shared: asyncLocks(64)},
	{name: "handover", title: "Handover of one lock among 32 waiters", shared: handover},
	{name: "write/1", title: "Write, 1 caller", shared: writes(1)},
	{name: "write/64", title: "Write, 64 callers", shared: writes(64)},
	{name: "write/256", title: "Write, 256 callers", shared: writes(256)},
	{name: "write/1024", title: "Write, 1,024 callers", shared: writes(1024), extra: true},
	{name: "read/64", title: "Linearizable read, 64 callers", shared: reads(64, 1)},
	{name: "read/256", title: "Linearizable read, 256 callers", shared: reads(256, 1), extra: true},
	{name: "read-leader/64", title: "Linearizable read, 64 callers at the leader", shared: reads(64, members)},
	{name: "watch", title: "Write until a remote watcher sees it", shared: watchLatency},
	{name: "api/lock", title: "Lock and unlock over gRPC, 64 callers", alone: overGRPC(locks(64))},
	{name: "api/write", title: "Write over gRPC, 64 callers", alone: overGRPC(writes(64))},
	{name: "failover", title: "Leader killed until the next write", alone: failover},
	{name: "tasks", title: "Durable tasks", suite: taskSuite},
	{name: "outbox", title: "Tasks in SQL transactions", suite: outboxSuite, once: true},
	{name: "sagas", title: "Sagas of three steps", suite: sagaSuite, once: true},
	{name: "two-phase", title: "Two-phase commit", suite: twoPhaseSuite, once: true},
	{name: "byzantine", title: "Byzantine writes", suite: byzantineSuite, once: true},
	{name: "shards", title: "Shards", suite: shardSuite, once: true},
	{name: "floor", title: "Writes beside their least possible cost", suite: floorSuite, extra: true},
	{name: "retained", title: "A retained lock", alone: retainedLock, own: true},
	{name: "queues", title: "Durable tasks over 1,000 queues", alone: manyQueues, own: true},
	{name: "watchers", title: "CPU time of a write beside 10,000 unrelated watchers", alone: manyWatchers, own: true, extra: true},
	{name: "nodes", title: "Writes from 100 nodes", alone: manyWriters, own: true},
	{name: "volatile", title: "An empty volatile task", alone: volatileTasks, own: true},
	{name: "cluster/100", title: "100 nodes that start together and then idle", alone: idleCluster(100), own: true, once: true, extra: true},
	{name: "cluster/300", title: "300 nodes that start together", alone: largeCluster(300), own: true, once: true},
	{name: "keys", title: "A million keys", suite: millionKeysSuite, own: true, once: true},
	{name: "purge", title: "A directory after 300 MiB of tasks are purged", suite: purgeSuite, own: true, once: true},
}

const maxClients = 16 // over which the callers of writes and reads are spread

var (
	keys  = numbered("k", 1024)
	value = make([]byte, 256)
)

func firstWrite(_ context.Context, b *bench) error {
	return b.report("", milliseconds(b.started), "ms", "")
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// lockers returns n clients that can lock.
func (b *bench) lockers(ctx context.Context, n int) ([]locker, error) {
	all := make([]locker, n)
	for i := range all {
		c, err := b.client(ctx, i)
		if err != nil {
			return nil, err
		}
		var ok bool
		if all[i], ok = c.(locker); !ok {
			return nil, errors.New("the system has no locks")
		}
	}
	return all, nil
}

func locks(callers int) measurement {
	return func(ctx context.Context, b *bench) error {
		lockers, err := b.lockers(ctx, callers)
		if err != nil {
			return err
		}
		return b.reportLocks(ctx, lockers)
	}
}

// reportLocks has each locker lock and unlock a name of its own.
func (b *bench) reportLocks(ctx context.Context, lockers []locker) error {
	return b.reportRate(ctx, len(lockers), func(ctx context.Context, caller, _ int) error {
		unlock, err := lockers[caller].lock(ctx, keys[caller])
		if err != nil {
			return err
		}
		return unlock(ctx)
	})
}

// handover counts only acquisitions by another caller than the last. A lock without a queue lets its
// holder take it again at once, which would otherwise count as speed.
func handover(ctx context.Context, b *bench) error {
	lockers, err := b.lockers(ctx, 32)
	if err != nil {
		return err
	}
	var holders, last, acquired, changed atomic.Int64
	l, err := b.closedLoop(ctx, len(lockers), func(ctx context.Context, caller, _ int) error {
		unlock, err := lockers[caller].lock(ctx, "contended")
		if err != nil {
			return err
		}
		overlap := holders.Add(1) > 1
		if acquired.Add(1); last.Swap(int64(caller)) != int64(caller) {
			changed.Add(1)
		}
		if holders.Add(-1); overlap {
			return errors.Join(errors.New("two callers held the lock at once"), unlock(ctx))
		}
		return unlock(ctx)
	})
	if err != nil {
		return err
	}
	return b.report("", l.rate*float64(changed.Load())/float64(acquired.Load()), perSecond, l.note())
}

func writes(callers int) measurement {
	return func(ctx context.Context, b *bench) error {
		if _, err := b.client(ctx, maxClients-1); err != nil {
			return err
		}
		return b.reportRate(ctx, callers, func(ctx context.Context, caller, i int) error {
			return b.clients[caller%maxClients].put(ctx, keys[(caller+i*callers)%len(keys)], value)
		})
	}
}

// reads uses every stride-th client. With a stride of 3, those are all at the leader.
func reads(callers, stride int) measurement {
	return func(ctx context.Context, b *bench) error {
		if _, err := b.client(ctx, maxClients*stride-1); err != nil {
			return err
		}
		keys := keys[:64]
		if err := parallel(len(keys), maxClients, func(i int) error { return b.clients[0].put(ctx, keys[i], value) }); err != nil {
			return err
		}
		return b.reportRate(ctx, callers, func(ctx context.Context, caller, i int) error {
			got, err := b.clients[caller%maxClients*stride].get(ctx, keys[(caller+i)%len(keys)])
			if err == nil && len(got) != len(value) {
				err = fmt.Errorf("read %d bytes of a value of %d", len(got), len(value))
			}
			return err
		})
	}
}

// warmUp lets a JIT compiler see writes, reads and locks for ten seconds.
func (b *bench) warmUp(ctx context.Context) error {
	lockers, err := b.lockers(ctx, 32)
	if err != nil {
		return err
	}
	end := time.Now().Add(10 * time.Second)
	return parallel(len(lockers), len(lockers), func(i int) error {
		for time.Now().Before(end) {
			unlock, err := lockers[i].lock(ctx, keys[i])
			if err != nil {
				return err
			}
			err = b.clients[i].put(ctx, keys[i], value)
			_, readErr := b.clients[i].get(ctx, keys[i])
			if err := errors.Join(err, readErr, unlock(ctx)); err != nil {
				return err
			}
		}
		return nil
	})
}

// watchLatency reports the median time from the start of a write until a watcher has its value.
func watchLatency(ctx context.Context, b *bench) error {
	c, err := b.client(ctx, 1)
	if err != nil {
		return err
	}
	w, ok := c.(watcher)
	if !ok {
		return errors.New("the system has no watches")
	}
	ctx, cancel := context.WithTimeout(ctx, b.Settings.Time+30*time.Second)
	defer cancel()
	if err := b.clients[0].put(ctx, "watched", []byte("first")); err != nil {
		return err
	}
	var awaited atomic.Pointer[string]
	seen := make(chan time.Time, 1)
	err = w.watch(ctx, "watched", func(value []byte) {
		if want := awaited.Load(); want != nil && *want == string(value) && awaited.CompareAndSwap(want, nil) {
			seen <- time.Now()
		}
	})
	if err != nil {
		return err
	}
	time.Sleep(200 * time.Millisecond) // for the watch to be established
	var took []float64
	for end := time.Now().Add(b.Settings.Time); len(took) == 0 || time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
		next := fmt.Sprint(len(took))
		awaited.Store(&next)
		began := time.Now()
		if err := b.clients[0].put(ctx, "watched", []byte(next)); err != nil {
			return err
		}
		select {
		case at := <-seen:
			took = append(took, milliseconds(at.Sub(began)))
		case <-ctx.Done():
			return fmt.Errorf("the watcher missed a write: %w", context.Cause(ctx))
		}
	}
	return b.report("", median(took), "ms", "")
}

// failover kills the leader of a new cluster each time, with the system's default timers.
func failover(ctx context.Context, b *bench) error {
	for range b.Settings.Kills {
		if err := b.open(ctx, true); err != nil {
			return err
		}
		took, err := b.killAndWrite(ctx)
		if err := errors.Join(err, b.close()); err != nil {
			return err
		}
		if err := b.report("", milliseconds(took), "ms", ""); err != nil {
			return err
		}
	}
	return nil
}

// killAndWrite returns the time from the kill until any of six clients has written.
func (b *bench) killAndWrite(ctx context.Context) (time.Duration, error) {
	if _, err := b.client(ctx, 5); err != nil {
		return 0, err
	}
	write := func(ctx context.Context, c client) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return c.put(ctx, "probe", []byte("x"))
	}
	for _, c := range b.clients {
		if err := retry(ctx, func(ctx context.Context) error { return write(ctx, c) }); err != nil {
			return 0, err
		}
	}
	time.Sleep(500 * time.Millisecond)
	if err := b.cluster.killLeader(ctx); err != nil {
		return 0, err
	}
	killed := time.Now()
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(ctx, 40*time.Second)
	defer cancel()
	written := make(chan time.Time, 1)
	// Attempts overlap, so that one that hangs on the dead leader does not decide the result.
	for tick := time.Tick(20 * time.Millisecond); ; {
		for _, c := range b.clients {
			wg.Go(func() {
				if write(ctx, c) == nil {
					select {
					case written <- time.Now():
					default:
					}
				}
			})
		}
		select {
		case at := <-written:
			return at.Sub(killed), nil
		case <-ctx.Done():
			return 0, fmt.Errorf("no write after the leader was killed: %w", context.Cause(ctx))
		case <-tick:
		}
	}
}
