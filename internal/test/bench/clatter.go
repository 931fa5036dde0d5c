package main

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
	"github.com/clatter-go/clatter/workqueue"
)

const secret = "the secret of the benchmark"

var discard = slog.New(slog.DiscardHandler)

func memberName(i int) string { return fmt.Sprint("m", i) }

// startNode starts node l.Number. The first three are the voters.
func startNode(ctx context.Context, l layout, nonVoter bool) (*node.Node, error) {
	cfg := node.Config{
		Name: memberName(l.Number), Dir: filepath.Join(l.Dir, memberName(l.Number)), Listen: "127.0.0.1:0",
		Join: l.Peers, NonVoter: nonVoter, Secret: secret, Logger: discard,
		MemoryBytes: 1 << 40, // no limit, as in the other systems
	}
	if l.Number < members {
		cfg.Listen, cfg.Expect = l.Peers[l.Number], members
	}
	if l.Backups {
		cfg.Backups = node.BackupConfig{Store: backup.Dir(l.Dir), Interval: time.Hour}
	}
	return node.Start(ctx, cfg)
}

// clatterMember is a voter in a process of its own.
type clatterMember struct{ node *node.Node }

func joinClatter(ctx context.Context, l layout) (member, error) {
	n, err := startNode(ctx, l, false)
	if err == nil && l.API {
		err = serveAPI(n, l.Clients[l.Number])
	}
	return clatterMember{n}, err
}

func (m clatterMember) client(ctx context.Context) (client, error) {
	s, err := m.node.Session(ctx, time.Minute)
	return &clatterClient{node: m.node, keys: m.node.KV(""), session: s}, err
}

func (m clatterMember) leads(ctx context.Context) (bool, error) {
	s, err := m.node.Status(ctx)
	return err == nil && s.Leader == m.node.Name(), err
}

func (m clatterMember) work(ctx context.Context, handled func()) (taskQueue, error) {
	if err := m.node.Ready(ctx); err != nil {
		return nil, err
	}
	q, err := m.queue()
	if err != nil {
		return nil, err
	}
	go func() {
		// It ends with the process, and a failure shows as tasks that are not handled.
		_ = q.queue.Handle(ctx, func(context.Context, *workqueue.Task[[]byte]) error {
			handled()
			return nil
		}, workqueue.Workers{N: handlers})
	}()
	return q, nil
}

func (m clatterMember) queue() (clatterQueue, error) {
	q, err := workqueue.Open[[]byte](m.node, "tasks", workqueue.Config{})
	return clatterQueue{q}, err
}

type clatterQueue struct{ queue *workqueue.Queue[[]byte] }

func (q clatterQueue) submit(ctx context.Context) error {
	_, err := q.queue.Submit(ctx, payload)
	return err
}

func (q clatterQueue) submitAll(ctx context.Context, n int) error {
	_, err := q.queue.SubmitAll(ctx, func(yield func([]byte, []workqueue.TaskOption) bool) {
		for range n {
			if !yield(payload, nil) {
				return
			}
		}
	})
	return err
}

func (q clatterQueue) finished(ctx context.Context) (bool, error) {
	s, err := q.queue.Stats(ctx)
	return s.Ready+s.Scheduled+s.Waiting+s.Running+s.Retry == 0, err
}

// clatterCluster has its nodes in this process, for the rows that have no peers.
type clatterCluster struct {
	processes // the voters of a large cluster
	layout    layout
	nodes     []*node.Node // the voters, unless those are processes, and then the others
}

func newClatter(dir string) (*clatterCluster, error) {
	l, err := newLayout(ours, dir)
	return &clatterCluster{layout: l}, err
}

// add starts nodes in this process, all at once, until there are so many.
func (c *clatterCluster) add(ctx context.Context, total int, nonVoters bool) error {
	first := len(c.nodes)
	c.nodes = append(c.nodes, make([]*node.Node, total-first)...)
	return parallel(total-first, total, func(i int) (err error) {
		l := c.layout
		l.Number = len(c.running()) + first + i
		c.nodes[first+i], err = startNode(ctx, l, nonVoters)
		return err
	})
}

// grow is add, and returns when every new node has written a key.
func (c *clatterCluster) grow(ctx context.Context, total int, nonVoters bool) error {
	first := len(c.nodes)
	if err := c.add(ctx, total, nonVoters); err != nil {
		return err
	}
	return parallel(total-first, total, func(i int) error {
		_, err := c.nodes[first+i].KV("").Put(ctx, "probe", nil)
		return err
	})
}

func (c *clatterCluster) leadAtFirst(ctx context.Context) error {
	return c.nodes[0].Admin().Transfer(ctx, memberName(0))
}

func (c *clatterCluster) stop() error {
	// Errors do not matter: the data is deleted.
	_ = parallel(len(c.nodes), len(c.nodes)+1, func(i int) error {
		if c.nodes[i] == nil {
			return nil
		}
		return c.nodes[i].Close()
	})
	return c.processes.stop()
}

type clatterClient struct {
	node    *node.Node
	keys    *kv.KV
	session *session.Session // of its locks
}

func (c *clatterClient) put(ctx context.Context, key string, value []byte) error {
	_, err := c.keys.Put(ctx, key, value)
	return err
}

func (c *clatterClient) get(ctx context.Context, key string) ([]byte, error) {
	e, err := c.keys.Get(ctx, key)
	return e.Value, err
}

func (c *clatterClient) lock(ctx context.Context, name string) (func(context.Context) error, error) {
	h, err := c.node.Mutex(name).Lock(ctx, lock.WithSession(c.session))
	if err != nil {
		return nil, err
	}
	return h.Unlock, nil
}

func (c *clatterClient) hold(ctx context.Context, name string, ttl time.Duration) error {
	s, err := c.node.Session(ctx, ttl)
	if err != nil {
		return err
	}
	_, err = c.node.Mutex(name).Lock(ctx, lock.WithSession(s))
	return err
}

func (c *clatterClient) putAll(ctx context.Context, keys []string, value []byte) error {
	_, err := c.keys.Txn(ctx, func(tx *kv.Tx) error {
		for _, key := range keys {
			tx.Put(key, value)
		}
		return nil
	})
	return err
}

func (c *clatterClient) watch(ctx context.Context, key string, seen func([]byte)) error {
	go func() {
		for change, err := range c.keys.Watch(ctx, key) {
			if err == nil && change.Kind == kv.Put {
				seen(change.Entry.Value)
			}
		}
	}()
	return nil
}
