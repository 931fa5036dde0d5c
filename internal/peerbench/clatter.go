package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node"
)

const secret = "the secret of the benchmark"

var discard = slog.New(slog.DiscardHandler)

// clatterMember configures one node. The first three are the voters.
type clatterMember struct {
	Number   int
	Dir      string
	Voters   []string // addresses
	NonVoter bool
}

func memberName(i int) string { return fmt.Sprint("m", i) }

func (m clatterMember) start(ctx context.Context) (*node.Node, error) {
	cfg := node.Config{
		Name: memberName(m.Number), Dir: filepath.Join(m.Dir, memberName(m.Number)), Listen: "127.0.0.1:0",
		Join: m.Voters, NonVoter: m.NonVoter, Secret: secret, Logger: discard,
	}
	if m.Number < members {
		cfg.Listen, cfg.Expect = m.Voters[m.Number], members
	}
	return node.Start(ctx, cfg)
}

// serveClatter runs a voter in a process of its own.
func serveClatter(ctx context.Context, m clatterMember) error {
	n, err := m.start(ctx)
	if err != nil {
		return err
	}
	<-ctx.Done()
	return n.Close()
}

type clatterCluster struct {
	processes
	template clatterMember
	apis     []string     // addresses of the voters' APIs, from the first dial on
	nodes    []*node.Node // in this process: the voters, unless those are processes, and then the others
}

func newClatter(dir string) (*clatterCluster, error) {
	addresses, err := freeAddresses(members)
	return &clatterCluster{template: clatterMember{Dir: dir, Voters: addresses}}, err
}

func startClatter(ctx context.Context, dir string, killable bool) (cluster, error) {
	c, err := newClatter(dir)
	if err == nil && killable {
		err = c.launchVoters(ctx)
	}
	if err != nil {
		return c, err
	}
	return c, c.add(ctx, members, killable)
}

// launchVoters starts the voters as processes.
func (c *clatterCluster) launchVoters(ctx context.Context) error {
	for i := range members {
		m := c.template
		m.Number = i
		cmd, err := childCommand(ctx, roleClatter, m)
		if err == nil {
			err = c.launch(cmd, m.Dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// add starts nodes in this process, all at once, until there are so many.
func (c *clatterCluster) add(ctx context.Context, total int, nonVoters bool) error {
	first := len(c.nodes)
	c.nodes = append(c.nodes, make([]*node.Node, total-first)...)
	return parallel(total-first, total, func(i int) (err error) {
		m := c.template
		m.Number, m.NonVoter = len(c.servers())+first+i, nonVoters
		c.nodes[first+i], err = m.start(ctx)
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

func (c *clatterCluster) client(ctx context.Context, n int) (client, error) {
	at := c.nodes[n%members]
	s, err := at.Session(ctx, time.Minute)
	return &clatterClient{node: at, keys: at.KV(""), session: s}, err
}

func (c *clatterCluster) leadAtFirst(ctx context.Context) error {
	return c.nodes[0].Admin().Transfer(ctx, memberName(0))
}

func (c *clatterCluster) killLeader(ctx context.Context) error {
	s, err := c.nodes[0].Status(ctx)
	if err != nil {
		return err
	}
	for i, p := range c.servers() {
		if s.Leader == memberName(i) {
			p.kill()
			return nil
		}
	}
	return errors.New("no voter leads")
}

func (c *clatterCluster) stop() {
	// Errors do not matter: the data is deleted.
	_ = parallel(len(c.nodes), len(c.nodes)+1, func(i int) error {
		if c.nodes[i] == nil {
			return nil
		}
		return c.nodes[i].Close()
	})
	c.processes.stop()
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
