package nodetest

import (
	"context"
	"net"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/node"
)

// BeginAt starts node i as a build of the given level and does not wait until it is ready.
func (c *Cluster) BeginAt(ctx context.Context, i, level int) error {
	c.net.Rejoin(c.addr(i))
	env := seam.Env{FS: c.disks[i], Retain: c.retain, BuildLevel: level, Listen: func(addr string) (net.PacketConn, error) { return c.net.Listen(addr) }}
	n, err := node.Start(seam.With(ctx, env), c.cfgs[i])
	if err == nil {
		c.nodes[i] = n
	}
	return err
}
