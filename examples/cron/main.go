// Cron runs a schedule on five nodes and takes one leader after the other away: each tick
// becomes one task.
//
//	go run ./examples/cron     # ends by itself
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	every = 200 * time.Millisecond // a real one is cron.Parse("*/5 * * * *", time.UTC)
	ticks = 21
	kills = 2 // five voters bear the loss of two
)

func main() {
	slog.SetDefault(slog.New(slog.DiscardHandler)) // only the story
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := run(ctx, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "cron: failed:", err)
		os.Exit(1)
	}
	fmt.Println("cron: ok")
}

// report is what a handler was given.
type report struct {
	tick time.Time
	task workqueue.TaskID
}

func run(ctx context.Context, out io.Writer) error {
	nodes, err := cluster(ctx, 2*kills+1)
	defer func() {
		for _, n := range nodes {
			n.Close()
		}
	}()
	if err != nil {
		return err
	}
	seen := make(chan report, 2*ticks)
	working, stop := context.WithCancel(ctx)
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stop()
	for _, n := range nodes {
		q, err := workqueue.Open[time.Time](n, "reports", workqueue.Config{Lease: 3 * time.Second})
		if err != nil {
			return err
		}
		workers.Go(func() {
			_ = q.Handle(working, func(_ context.Context, t *workqueue.Task[time.Time]) error {
				seen <- report{t.Payload, t.ID}
				return nil
			}, workqueue.Workers{N: 1})
		})
		// Every node runs the same schedule, so that any of them may die.
		err = q.Cron(ctx, "report", workqueue.Every(every), func(tick time.Time) time.Time { return tick }, workqueue.RunAll)
		if err != nil {
			return err
		}
	}
	var all []report
	living := slices.Clone(nodes)
	for row(all) < ticks {
		select {
		case r := <-seen:
			if i := slices.IndexFunc(all, func(o report) bool { return o.tick.Equal(r.tick) }); i >= 0 {
				if all[i].task != r.task {
					return fmt.Errorf("the tick of %v became two tasks", r.tick)
				}
				continue // its node was killed before it could say that it was done
			}
			if all = append(all, r); len(all)%(ticks/(kills+1)) == 0 && len(living) > kills+1 {
				if living, err = kill(ctx, out, living); err != nil {
					return err
				}
			}
		case <-ctx.Done():
			return fmt.Errorf("%d ticks in a row: %w", row(all), ctx.Err())
		}
	}
	fmt.Fprintf(out, "%d ticks, one task each\n", ticks)
	return nil
}

// row counts the ticks from the first one on until one is missing: what was due while nobody
// led comes at once, and is done in any order.
func row(all []report) (n int) {
	slices.SortFunc(all, func(a, b report) int { return a.tick.Compare(b.tick) })
	for n < len(all) && all[n].tick.Equal(all[0].tick.Add(time.Duration(n)*every)) {
		n++
	}
	return n
}

// kill ends the node that leads the raft, without a word to the others, and returns those.
func kill(ctx context.Context, out io.Writer, nodes []*node.Node) ([]*node.Node, error) {
	for ctx.Err() == nil {
		for i, n := range nodes {
			if s, err := n.Status(ctx); err == nil && s.Leader == n.Name() {
				fmt.Fprintln(out, "the leader is killed")
				return slices.Delete(nodes, i, i+1), n.Close()
			}
		}
		time.Sleep(10 * time.Millisecond) // they are electing one
	}
	return nil, errors.New("nobody leads")
}

// cluster starts nodes that know one another's addresses and found a cluster together.
func cluster(ctx context.Context, n int) (nodes []*node.Node, err error) {
	addrs, err := freeAddrs(n)
	if err != nil {
		return nil, err
	}
	for i, addr := range addrs {
		one, err := node.Start(ctx, node.Config{Name: fmt.Sprintf("n%d", i+1), Listen: addr, Join: addrs, Expect: n, Voters: n})
		if err != nil {
			return nodes, err
		}
		nodes = append(nodes, one)
	}
	for _, one := range nodes {
		if err := one.Ready(ctx); err != nil {
			return nodes, err
		}
	}
	return nodes, nil
}

func freeAddrs(n int) (addrs []string, err error) {
	for range n {
		conn, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer conn.Close() // held until all are chosen, so that none comes twice
		addrs = append(addrs, conn.LocalAddr().String())
	}
	return addrs, nil
}
