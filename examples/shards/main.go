// Shards runs twelve consumers on three nodes. A fourth node joins, another dies, and each consumer
// goes on from its checkpoint.
//
//	go run ./examples/shards     # ends by itself
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/shard"
)

const partitions = 12

func main() {
	if err := run(context.Background(), os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "shards: failed:", err)
		os.Exit(1)
	}
	fmt.Println("shards: ok")
}

// consume is the work of one shard. It continues at the offset that the last owner stored.
func consume(ctx context.Context, s *shard.Shard) error {
	last, err := s.LastCheckpoint(ctx)
	offset, _ := strconv.Atoi(string(last)) // 0 for the first owner
	for err == nil {
		select {
		case <-ctx.Done(): // before another node gets the shard
			return nil
		case <-time.After(200 * time.Millisecond): // stands for handling one message
			offset++
			err = s.Checkpoint(ctx, []byte(strconv.Itoa(offset)))
		}
	}
	return err
}

func run(ctx context.Context, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	f := &fleet{out: out, secret: rand.Text(), owners: map[string]string{}}
	defer f.close()
	if err := f.start(ctx, "a", "b", "c"); err != nil {
		return err
	}
	if err := f.show(ctx, "a, b and c start", 3); err != nil {
		return err
	}
	if err := f.start(ctx, "d"); err != nil {
		return err
	}
	if err := f.show(ctx, "d joins", 4); err != nil {
		return err
	}
	if err := f.nodes[1].Close(); err != nil { // unlike Leave, it hands nothing over
		return err
	}
	return f.show(ctx, "b dies", 3)
}

// fleet stands for several processes. Only the first node votes, to keep the example short.
type fleet struct {
	out     io.Writer
	secret  string
	nodes   []*node.Node
	groups  []*shard.Group
	running sync.WaitGroup
	owners  map[string]string // as last shown
}

func (f *fleet) start(ctx context.Context, names ...string) error {
	for _, name := range names {
		cfg := node.Config{Name: name, Listen: "127.0.0.1:0", Expect: 1, Secret: f.secret, Logger: slog.New(slog.DiscardHandler)}
		if len(f.nodes) > 0 {
			cfg.Join, cfg.Expect, cfg.NonVoter = []string{f.nodes[0].Addr()}, 0, true
		}
		n, err := node.Start(ctx, cfg)
		if err != nil {
			return err
		}
		f.nodes = append(f.nodes, n)
		g, err := shard.Open(n, "partitions", shard.Config{Count: partitions, TTL: 4 * time.Second})
		if err != nil {
			return err
		}
		f.groups = append(f.groups, g)
		f.running.Go(func() { _ = g.Run(ctx, consume) }) // it returns when the node is closed
	}
	return nil
}

// show waits until the shards are spread evenly over so many nodes, and prints the owner of each.
func (f *fleet) show(ctx context.Context, event string, nodes int) error {
	status, err := f.groups[0].Status(ctx)
	for ; err != nil || !balanced(status, nodes); status, err = f.groups[0].Status(ctx) {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s: the shards are %v, with error %v: %w", event, status.States, err, ctx.Err())
		case <-time.After(100 * time.Millisecond):
		}
	}
	var owners []string
	changed := 0
	for _, s := range status.Shards {
		if f.owners[s.Name] != s.Owner {
			changed++
		}
		f.owners[s.Name], owners = s.Owner, append(owners, s.Owner)
	}
	_, err = fmt.Fprintf(f.out, "%-17s %v %d shards have a new owner\n", event, owners, changed)
	return err
}

func balanced(status shard.Status, nodes int) bool {
	for _, n := range status.Nodes {
		if n.Shards != partitions/nodes {
			return false
		}
	}
	return status.States[shard.Running] == partitions
}

func (f *fleet) close() {
	for _, n := range f.nodes {
		_ = n.Close() // nothing is stored
	}
	f.running.Wait()
}
