package nodetest

import (
	"context"
	"math/rand/v2"
	"net"
	"testing"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/lagtest"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
)

// Disk is the disk of node i, to break it.
func (c *Cluster) Disk(i int) *vfs.Mem { return c.disks[i] }

// Retain makes logs short: a snapshot every so many entries or bytes, and no more bytes
// than keep for a voter that lags.
func Retain(entries int, snapshot, trail, keep int64) Option {
	return func(s *settings) {
		s.retain = seam.Retention{Entries: entries, Snapshot: snapshot, Trail: trail, Keep: keep}
	}
}

// Loaded makes node i late by loads[i].
func Loaded(loads []lagtest.Load) Option {
	return func(s *settings) {
		s.wrap = func(i int, conn net.PacketConn) net.PacketConn { return loads[i].Wrap(conn) }
	}
}

// Wipe gives node i an empty disk.
func (c *Cluster) Wipe(i int) { c.disks[i] = vfs.NewMem() }

// Reconfigure changes what node i starts with next time.
func (c *Cluster) Reconfigure(i int, f func(*node.Config)) { f(&c.cfgs[i]) }

// PowerLoss ends node i in the middle of things: not even closing writes, and each
// unsynced sector survives or not as rng says.
func (c *Cluster) PowerLoss(i int, rng *rand.Rand) {
	c.disks[i].HaltAt(0)
	n := c.nodes[i]
	c.nodes[i] = nil
	c.net.Isolate(c.cfgs[i].Listen)
	_ = n.Close() // it cannot write any more, and says so
	c.disks[i].Tear(rng)
}

// Kill closes node i without a word to the others.
func (c *Cluster) Kill(i int) {
	n := c.nodes[i]
	c.nodes[i] = nil
	c.net.Isolate(c.cfgs[i].Listen)
	if err := n.Close(); err != nil {
		c.t.Errorf("nodetest: close n%d: %v", i, err)
	}
}

// Begin starts node i and does not wait until it is ready.
func (c *Cluster) Begin(ctx context.Context, i int) error {
	c.net.Rejoin(c.cfgs[i].Listen)
	n, err := c.launch(ctx, i)
	if err == nil {
		c.nodes[i] = n
	}
	return err
}

// BeginWithMemory is Begin for a process with these limits.
func (c *Cluster) BeginWithMemory(ctx context.Context, i int, container, goLimit int64) (err error) {
	c.net.Rejoin(c.addr(i))
	env := seam.Env{
		FS: c.disks[i], Retain: c.retain,
		Listen: func(addr string) (net.PacketConn, error) { return c.net.Listen(addr) },
		Memory: func() (int64, int64) { return container, goLimit },
	}
	c.nodes[i], err = node.Start(seam.With(ctx, env), c.cfgs[i])
	return err
}

// Empty is a cluster of which nothing runs yet.
func Empty(t testing.TB, n int, opts ...Option) *Cluster { return laid(t, n, opts...) }

// At is where node i listens.
func (c *Cluster) At(i int) string { return c.addr(i) }
