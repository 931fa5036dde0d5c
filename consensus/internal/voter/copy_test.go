package voter_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

const largeKeys = 20

// overwrite gives each of the large keys a value that fills a piece of a snapshot.
func overwrite(t *testing.T, ctx context.Context, n *enginetest.Node, letter string) {
	for i := range largeKeys {
		require.NoError(t, n.Put(ctx, fmt.Sprint("k", i), strings.Repeat(letter, 64<<10)))
	}
}

func requireOnly(t *testing.T, state []byte, letter, not string) {
	require.NoError(t, machine.New().Restore(state))
	require.True(t, bytes.Contains(state, []byte(strings.Repeat(letter, 100))), "it lacks the values of its index")
	require.False(t, bytes.Contains(state, []byte(strings.Repeat(not, 100))), "it has later values")
}

type writerFunc func([]byte) error

func (w writerFunc) Write(b []byte) (int, error) { return len(b), w(b) }

func TestACopyIsWrittenInPiecesWhileTheVoterApplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 1)
		defer c.Stop()
		ctx, cancel := enginetest.Within(time.Minute)
		defer cancel()
		n := c.Leader()
		overwrite(t, ctx, n, "a")
		var state []byte
		require.NoError(t, n.Engine.Client().CopyTo(ctx, func(_ uint64, _ command.Rev, size int64) (io.Writer, error) {
			return writerFunc(func(piece []byte) error {
				require.Less(t, len(piece), int(size/10))
				if state == nil {
					overwrite(t, ctx, n, "b")
				}
				state = append(state, piece...)
				return nil
			}), nil
		}))
		requireOnly(t, state, "a", "b")

		broken, calls := errors.New("broken pipe"), 0
		require.ErrorIs(t, n.Engine.Client().CopyTo(ctx, func(uint64, command.Rev, int64) (io.Writer, error) {
			return writerFunc(func([]byte) error { calls++; return broken }), nil
		}), broken)
		require.Equal(t, 1, calls, "a copy that has begun is not repeated")
	})
}

func TestASnapshotOnASlowDiskHasTheStateOfItsIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 1)
		defer c.Stop()
		ctx, cancel := enginetest.Within(time.Minute)
		defer cancel()
		n := c.Leader()
		overwrite(t, ctx, n, "a")
		var writing atomic.Bool
		resume := make(chan struct{})
		n.FS.Fault(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, "snapshot.tmp") {
				writing.Store(true)
				<-resume
			}
			return nil
		})
		n.Replica().AskForSnapshot()
		synctest.Wait()
		require.True(t, writing.Load())
		overwrite(t, ctx, n, "b")
		close(resume)
		synctest.Wait()

		_, r, err := n.Replica().Log().OpenSnapshot()
		require.NoError(t, err)
		state, err := r.ReadAll()
		require.NoError(t, errors.Join(err, r.Close()))
		requireOnly(t, state, "a", "b")
	})
}

func TestANodeWithoutAReplicaKeepsACopyOnItsDiskIfThereIsRoom(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 2, func(i int, cfg *config.Config) { cfg.Expect, cfg.NonVoter = 1-i, i == 1 })
		defer c.Stop()
		ctx, cancel := enginetest.Within(time.Minute)
		defer cancel()
		n := c.Nodes[1]
		overwrite(t, ctx, n, "a")
		var stored atomic.Int64
		for _, room := range []int64{1 << 20, 3, 0} { // writes that succeed
			stored.Store(0)
			n.FS.Fault(func(op vfs.Op) error {
				if op.Kind == vfs.OpWrite && strings.Contains(op.Name, "copy-") && stored.Add(1) > room {
					return errors.New("no space left")
				}
				return nil
			})
			got, err := n.Engine.Client().Copy(ctx)
			require.NoError(t, err)
			requireOnly(t, got.State, "a", "b")
			require.GreaterOrEqual(t, stored.Load(), min(room, largeKeys))
			names, err := n.FS.List(n.Config.Dir)
			require.NoError(t, err)
			require.NotContains(t, strings.Join(names, " "), "copy-")
		}
	})
}
