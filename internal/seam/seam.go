// Package seam carries what a test replaces, the socket and the file system, in the
// context of node.Start, so that the configuration that users see stays plain.
package seam

import (
	"context"
	"net"

	"github.com/clatter-go/clatter/internal/vfs"
)

// Env replaces parts of the outside world. Zero fields stay real.
type Env struct {
	Listen func(addr string) (net.PacketConn, error) // "host:port"
	FS     vfs.FS
	Retain Retention

	// NewConn is transport.Config.NewConn on a simulated network.
	NewConn func() (net.PacketConn, error)

	// Solitary says that the simulated network has no other node, so that no caller can outlive this one.
	Solitary bool

	// BuildLevel makes the node announce an older build, one that supports no higher cluster version.
	BuildLevel int

	// Memory returns the container's limit and GOMEMLIMIT, or 0 for none. With Listen and without
	// Memory, the node does not watch its memory.
	Memory func() (container, goLimit int64)

	// NoMetrics turns the built-in metrics off, so that a benchmark can measure their cost.
	NoMetrics bool
}

// Retention is consensus.Retention, for a test that cannot write hundreds of megabytes.
type Retention struct {
	Entries               int
	Snapshot, Trail, Keep int64
}

type key struct{}

// With returns a context that carries e to node.Start.
func With(ctx context.Context, e Env) context.Context { return context.WithValue(ctx, key{}, e) }

// From returns the environment that ctx carries, or the zero one.
func From(ctx context.Context) Env {
	e, _ := ctx.Value(key{}).(Env)
	return e
}
