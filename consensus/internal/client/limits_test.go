package client_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/client"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/outcome"
)

func TestTooMuchAtOnceIsRefusedBeforeItIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 1, func(_ int, cfg *config.Config) { cfg.Expect = 3 })
		defer c.Stop()
		ctx, cancel := context.WithCancel(context.Background())
		cl := c.Nodes[0].Engine.Client()
		ended := make(chan error, client.MaxOutstanding)
		for i := range client.MaxOutstanding {
			go func() {
				_, err := cl.Do(ctx, machine.Cmd{Session: 1, Seq: uint64(i + 1), Op: machine.OpAdd})
				ended <- err
			}()
		}
		synctest.Wait()
		_, err := cl.Do(ctx, machine.Cmd{Session: 1, Seq: 1 << 20, Op: machine.OpAdd})
		require.ErrorIs(t, err, outcome.ErrOverloaded)
		for _, op := range []machine.Op{machine.OpKeepAlive, machine.OpResume, machine.OpRelease} {
			soon, stop := context.WithTimeout(ctx, time.Second)
			_, err = cl.Do(soon, machine.Cmd{Op: op})
			require.ErrorIs(t, err, outcome.ErrNoQuorum, "what renews and gives back is taken all the same")
			stop()
		}
		_, err = cl.Do(ctx, machine.Cmd{Op: machine.OpTxn, Body: make([]byte, protocol.MaxCommand)})
		require.ErrorIs(t, err, outcome.ErrInvalid)
		cancel()
		for range client.MaxOutstanding {
			err := <-ended
			require.ErrorIs(t, err, outcome.ErrNoQuorum)
			require.ErrorContains(t, err, "1 of the 3 nodes", "it says what is missing")
		}
	})
}

func TestANodeWithTooManyWatchesSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := enginetest.New(t, 1)
		defer c.Stop()
		cl := c.Nodes[0].Engine.Client()
		cl.Watching().Store(protocol.MaxWatches)
		for _, err := range cl.Watch(t.Context(), machine.TopicKeys, "", 0) {
			require.ErrorIs(t, err, outcome.ErrOverloaded)
		}
		cl.Watching().Store(protocol.MaxWatches - 1)
		for _, err := range cl.Watch(t.Context(), machine.TopicKeys, "", 0) {
			require.NoError(t, err)
			break
		}
	})
}
