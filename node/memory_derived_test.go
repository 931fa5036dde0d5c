package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestADerivedLimitFollowsTheMemoryUntilOneIsConfigured(t *testing.T) {
	testsize.LargeRaced(t)
	synctest.Test(t, func(t *testing.T) {
		disk, network := vfs.NewMem(), memnet.New(1)
		// run returns memory_bytes after it has written so many keys of 1 MiB. The sizes are in MiB.
		run := func(memory, configured int64, keys int) (limit string, refusal error) {
			ctx, cancel := context.WithTimeout(seam.With(t.Context(), seam.Env{
				FS: disk, Memory: func() (int64, int64) { return 0, memory << 20 },
				Listen: func(addr string) (net.PacketConn, error) { return network.Listen(addr) },
			}), time.Hour)
			defer cancel()
			n, err := node.Start(ctx, node.Config{Dir: "/data", Listen: "127.0.0.1:7946", MemoryBytes: configured << 20, Logger: slog.New(slog.DiscardHandler)})
			require.NoError(t, err)
			defer func() { require.NoError(t, n.Close()) }()

			for i := 0; i < keys && refusal == nil; i++ {
				_, refusal = n.KV("").Put(ctx, fmt.Sprint(i), make([]byte, 1<<20))
				time.Sleep(100 * time.Millisecond)
			}
			time.Sleep(10 * time.Second)
			limits, err := n.Admin().Limits(ctx)
			require.NoError(t, err)
			return fmt.Sprint(limits[0].Max>>20, limits[0].Derived), refusal
		}

		limit, err := run(64, 0, 2)
		require.NoError(t, err)
		require.Equal(t, "1048576 false", limit, "a small state gets no limit")
		limit, err = run(64, 0, 64)
		require.ErrorIs(t, err, consensus.ErrOverloaded)
		require.Equal(t, "64 true", limit)

		for _, step := range []struct {
			memory, configured int64
			want               string
		}{{200, 0, "200 true"}, {90, 128, "128 false"}, {90, 0, "128 false"}} {
			limit, _ = run(step.memory, step.configured, 0)
			require.Equal(t, step.want, limit)
		}
	})
}
