package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/node"
)

// heard is what nodes log about elections and snapshots.
type heard struct {
	slog.Handler
	jumps     chan time.Time
	elections *atomic.Int64
}

func ears() heard { return heard{slog.DiscardHandler, make(chan time.Time, 100), new(atomic.Int64)} }

func (h heard) Enabled(context.Context, slog.Level) bool { return true }
func (h heard) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h heard) WithGroup(string) slog.Handler            { return h }

func (h heard) Handle(_ context.Context, r slog.Record) error {
	switch {
	case strings.Contains(r.Message, "caught up by a snapshot"):
		h.jumps <- time.Now()
	case strings.Contains(r.Message, "is starting a new election"):
		h.elections.Add(1)
	}
	return nil
}

// BenchmarkCatchUp64MiB is a snapshot of 64 MiB to a voter that was down, or to a node that
// has never been there, while the others write and hold locks: from the start of its process
// until it is installed. It fails if one of the others began an election meanwhile, which is
// what heartbeats that waited bring about, or if a lock was lost. One op is one cluster: run
// it with -benchtime 1x on a machine that does nothing else.
func BenchmarkCatchUp64MiB(b *testing.B) {
	for _, who := range []string{"returning", "new"} {
		b.Run(who, func(b *testing.B) {
			var took sample
			for range b.N {
				took = append(took, catchUp(b, who == "new"))
			}
			took.report(b, "installed")
		})
	}
}

func catchUp(b *testing.B, fresh bool) time.Duration {
	h, own := ears(), ears() // one that starts hears nobody, and may ask for votes
	nodes, cfgs := real(b, 3, func(i int, c *node.Config) {
		if c.Logger = slog.New(h); i == 2 && !fresh {
			c.Logger = slog.New(own)
		}
	})
	late := cfgs[2]
	if fresh {
		late.Name, late.Dir, late.Listen, late.Expect, late.Logger = "n3", b.TempDir(), proc.FreeAddrs(b, 1)[0], 0, slog.New(own)
	} else {
		require.NoError(b, nodes[2].Close())
		nodes[2] = nil
	}
	for round := range 6 { // more than the logs keep
		for i := range 64 {
			_, err := nodes[0].KV("").Put(b.Context(), fmt.Sprint("big/", i), make([]byte, 1<<20-round))
			require.NoError(b, err)
		}
	}
	stop := burden(b, nodes[:2])
	begun, began := h.elections.Load(), time.Now()
	n, err := node.Start(b.Context(), late)
	require.NoError(b, err)
	took := (<-own.jumps).Sub(began)
	stop()
	require.Equal(b, begun, h.elections.Load(), "elections of the others")
	require.NoError(b, n.Close())
	for i, n := range nodes {
		if n != nil {
			require.NoError(b, n.Close())
			nodes[i] = nil
		}
	}
	return took
}

// burden writes through these nodes, and holds a lock for each writer, until stop is called,
// which wants all of them to be held still.
func burden(b *testing.B, nodes []*node.Node) (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	for w := range 8 {
		n := nodes[w%len(nodes)]
		l, err := n.Mutex(fmt.Sprint("m", w)).Lock(ctx)
		require.NoError(b, err)
		wg.Go(func() {
			for ctx.Err() == nil {
				_, _ = n.KV("").Put(ctx, fmt.Sprint("small/", w), make([]byte, 256))
			}
			if !l.Valid() {
				b.Errorf("lock m%d was lost: %v", w, context.Cause(l.Context()))
			}
			_ = l.Unlock(b.Context())
		})
	}
	return func() {
		cancel()
		wg.Wait()
	}
}
