package consensus

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

func TestTooMuchAtOnceIsRefusedBeforeItIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(_ int, cfg *Config) { cfg.Expect = 3 })
		defer c.stop()
		ctx, cancel := context.WithCancel(context.Background())
		cl := c.nodes[0].engine.Client()
		ended := make(chan error, maxOutstanding)
		for i := range maxOutstanding {
			go func() {
				_, err := cl.Do(ctx, machine.Cmd{Session: 1, Seq: uint64(i + 1), Op: machine.OpAdd})
				ended <- err
			}()
		}
		synctest.Wait()
		_, err := cl.Do(ctx, machine.Cmd{Session: 1, Seq: 1 << 20, Op: machine.OpAdd})
		require.ErrorIs(t, err, ErrOverloaded)
		for _, op := range []machine.Op{machine.OpKeepAlive, machine.OpResume, machine.OpRelease} {
			soon, stop := context.WithTimeout(ctx, time.Second)
			_, err = cl.Do(soon, machine.Cmd{Op: op})
			require.ErrorIs(t, err, ErrNoQuorum, "what renews and gives back is taken all the same")
			stop()
		}
		_, err = cl.Do(ctx, machine.Cmd{Op: machine.OpTxn, Body: make([]byte, maxCommand)})
		require.ErrorIs(t, err, ErrInvalid)
		cancel()
		for range maxOutstanding {
			err := <-ended
			require.ErrorIs(t, err, ErrNoQuorum)
			require.ErrorContains(t, err, "1 of the 3 nodes", "it says what is missing")
		}
	})
}

func TestANodeWithTooManyWatchesSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stop()
		cl := c.nodes[0].engine.Client()
		cl.watching.Store(maxWatches)
		for _, err := range cl.Watch(t.Context(), machine.TopicKeys, "", 0) {
			require.ErrorIs(t, err, ErrOverloaded)
		}
		cl.watching.Store(maxWatches - 1)
		for _, err := range cl.Watch(t.Context(), machine.TopicKeys, "", 0) {
			require.NoError(t, err)
			break
		}
	})
}
