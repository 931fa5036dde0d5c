package workqueue

import (
	"context"
	"log/slog"

	"github.com/clatter-go/clatter/internal/seam/queuehost"
)

// Scratch returns a temporary engine on the same cluster, for calls that run no tasks. Opening a queue there
// does not decide its Config for the node. The caller closes it.
func (f *internals) Scratch() *Engine {
	env := engineIn(f).env
	return f.New(env.Node, queuehost.Config{Ledger: env.Ledger, Peers: unreachable{env.Peers}, Logger: slog.New(slog.DiscardHandler)})
}

// unreachable keeps a second engine of a node from taking over the calls and the gossip of the first.
type unreachable struct{ queuehost.Peers }

func (unreachable) Gossip(func() []byte, func(string, []byte)) {}

func (unreachable) Answer(string, func(context.Context, string, uint64, []byte) ([]byte, error)) {}
