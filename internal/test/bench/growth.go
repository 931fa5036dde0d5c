package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// The rows in this file compare clatter with itself at two sizes.

// openClatter starts three voters in this process, of which the first leads.
func (b *bench) openClatter(ctx context.Context) (*clatterCluster, error) {
	c, err := newClatter(b.Dir)
	b.cluster = c
	if err != nil {
		return nil, err
	}
	if err := c.grow(ctx, members, false); err != nil {
		return nil, err
	}
	err = retry(ctx, c.leadAtFirst)
	time.Sleep(300 * time.Millisecond) // for all members to learn of it
	return c, err
}

// reportPair records the rates of two loads, and the ratio of the second to the first.
func (b *bench) reportPair(firstName string, first load, secondName string, second load) error {
	return errors.Join(
		b.report(firstName, first.rate, perSecond, first.note()),
		b.report(secondName, second.rate, perSecond, second.note()),
		b.report("ratio", second.rate/first.rate, times, ""))
}

// emptyTasks runs handlers that only count their tasks.
type emptyTasks struct {
	queues             []*workqueue.Queue[[]byte]
	submitted, handled atomic.Int64
	wg                 sync.WaitGroup // ends with the nodes
}

func (e *emptyTasks) open(ctx context.Context, n *node.Node, name string, cfg workqueue.Config, workers int) error {
	q, err := workqueue.Open[[]byte](n, name, cfg)
	if err != nil {
		return err
	}
	e.queues = append(e.queues, q)
	e.wg.Go(func() {
		// A failure shows as tasks that are not handled.
		_ = q.Handle(ctx, func(context.Context, *workqueue.Task[[]byte]) error {
			e.handled.Add(1)
			return nil
		}, workqueue.Workers{N: workers})
	})
	return nil
}

// await waits until so many tasks have been handled.
func (e *emptyTasks) await(ctx context.Context, tasks int64) error {
	for e.handled.Load() < tasks {
		if ctx.Err() != nil {
			return fmt.Errorf("%d of %d tasks were handled: %w", e.handled.Load(), tasks, context.Cause(ctx))
		}
		time.Sleep(100 * time.Microsecond)
	}
	return nil
}

// manyWatchers watches keys that nobody writes, first on the voters and then on a node without a replica.
func manyWatchers(ctx context.Context, b *bench) error {
	c, err := b.openClatter(ctx)
	if err != nil {
		return err
	}

	b.Settings.Time = max(b.Settings.Time, 2*time.Second) // the interval of the watchers' progress marks
	voters := c.nodes
	if err := c.grow(ctx, members+1, true); err != nil {
		return err
	}

	put := func(ctx context.Context, caller, i int) error {
		_, err := voters[caller%members].KV("").Put(ctx, keys[(caller+i*64)%len(keys)], value)
		return err
	}
	for i, at := range [][]*node.Node{voters, c.nodes[members:]} {
		without, err := b.closedLoop(ctx, 64, put)
		if err != nil {
			return err
		}

		stop, err := watchQuietKeys(ctx, at, 10_000)
		var with load
		if err == nil {
			with, err = b.closedLoop(ctx, 64, put)
		}
		if err := errors.Join(err, stop()); err != nil {
			return err
		}

		part := [...]string{"ratio, on the voters", "ratio, on another node"}[i]
		if err := b.report(part, with.cpu/without.cpu, times, without.note()+" "+with.note()); err != nil {
			return err
		}
	}
	return nil
}

// watchQuietKeys returns when n watchers have begun. stop returns the first error of any.
func watchQuietKeys(ctx context.Context, nodes []*node.Node, n int) (stop func() error, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var running, syncing sync.WaitGroup
	for i, key := range numbered("quiet/", n) {
		syncing.Add(1)
		synced := sync.OnceFunc(syncing.Done)
		running.Go(func() {
			defer synced()
			for change, err := range nodes[i%len(nodes)].KV("").Watch(ctx, key) {
				if err != nil {
					cancel(err)
				} else if change.Kind == kv.Synced {
					synced()
				}
			}
		})
	}
	syncing.Wait()
	return func() error {
		defer running.Wait()
		defer cancel(nil)
		return context.Cause(ctx)
	}, context.Cause(ctx)
}

// manyWriters has 64 callers write through each node in turn.
func manyWriters(ctx context.Context, b *bench) error {
	c, err := b.openClatter(ctx)
	if err != nil {
		return err
	}
	// The heap of 100 nodes is collected every few seconds, and a shorter measurement may miss that.
	b.Settings.Time = max(b.Settings.Time, 4*time.Second)
	var loads [2]load
	for i, size := range []int{10, 100} {
		if err := c.grow(ctx, size, false); err != nil {
			return err
		}
		if err := awaitMembers(ctx, c.nodes, size); err != nil {
			return err
		}
		// Gossip repeats the joins at a steady rate for about this long, which awaitCalm would take for calm.
		time.Sleep(time.Duration(size) * 200 * time.Millisecond)
		awaitCalm(ctx)
		loads[i], err = b.closedLoop(ctx, 64, func(ctx context.Context, caller, i int) error {
			_, err := c.nodes[(caller+i*64)*7919%size].KV("").Put(ctx, keys[(caller+i*64)%len(keys)], value)
			return err
		})
		if err != nil {
			return err
		}
	}
	return b.reportPair("from 10", loads[0], "from 100", loads[1])
}

// awaitMembers waits until each of the nodes sees so many members alive.
func awaitMembers(ctx context.Context, nodes []*node.Node, size int) error {
	for i := 0; i < len(nodes); {
		alive := 0
		for m := range nodes[i].Members() {
			if m.State == membership.StateAlive {
				alive++
			}
		}
		switch {
		case alive >= size:
			i++
		case ctx.Err() != nil:
			return fmt.Errorf("%s sees %d of %d members: %w", nodes[i].Name(), alive, size, context.Cause(ctx))
		default:
			time.Sleep(20 * time.Millisecond)
		}
	}
	return nil
}

// volatileTasks has one caller submit bursts of empty tasks to workers on the same node.
func volatileTasks(ctx context.Context, b *bench) error {
	n, err := node.Start(ctx, node.Config{Name: "alone", Listen: "127.0.0.1:0", Expect: 1, Secret: secret, Logger: discard})
	if err != nil {
		return err
	}
	b.cluster = &clatterCluster{nodes: []*node.Node{n}}
	var tasks emptyTasks
	defer tasks.wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := tasks.open(ctx, n, "q", workqueue.Config{Mode: workqueue.Volatile}, runtime.GOMAXPROCS(0)); err != nil {
		return err
	}
	const burst = 10_000
	l, err := b.closedLoop(ctx, 1, func(ctx context.Context, _, i int) error {
		for range burst {
			if _, err := tasks.queues[0].Submit(ctx, nil); err != nil {
				return err
			}
		}
		return tasks.await(ctx, int64(i)*burst) // at most two bursts are unfinished
	})
	if err != nil {
		return err
	}
	return b.report("", 1e9/l.rate/burst, "ns", fmt.Sprintf("(%.0f ns of CPU each)", l.cpu*1000/burst))
}
