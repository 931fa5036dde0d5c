package main

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestABroadcastReachesEveryNodeInOrderOrResetsIt(t *testing.T) {
	testsize.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		topic := func(i int) Broadcast { return Broadcast{c.Node(i).KV("topics/"), "cache"} }
		require.NoError(t, topic(0).Send(t.Context(), []byte("before anybody listens")))

		ctx, stop := context.WithCancel(t.Context())
		var listeners sync.WaitGroup
		var heard [3][]string
		for i := range heard {
			listeners.Go(func() {
				err := topic(i).Listen(ctx, func() { heard[i] = append(heard[i], "reset") }, func(m []byte) { heard[i] = append(heard[i], string(m)) })
				assert.ErrorIs(t, err, context.Canceled)
			})
		}
		send := func(from int, message string) {
			require.NoError(t, topic(from).Send(ctx, []byte(message)))
		}
		time.Sleep(time.Second)
		for i := range 3 {
			send(i, fmt.Sprint("from ", i))
		}
		require.NoError(t, Broadcast{topic(0).Keys, "cache2"}.Send(ctx, []byte("another topic")))

		c.Isolate(2)
		time.Sleep(3 * time.Second)
		send(0, "late")
		c.Heal()
		time.Sleep(10 * time.Second)

		// A restore ends every watch, as falling behind the history does.
		var backup bytes.Buffer
		require.NoError(t, c.Node(0).Admin().Snapshot(ctx, &backup))
		require.NoError(t, c.Node(0).Admin().Restore(ctx, &backup))
		time.Sleep(10 * time.Second)
		send(1, "after the gap")
		time.Sleep(2 * time.Minute) // the key expires, which is no message

		stop()
		listeners.Wait()
		for i := range heard {
			require.Equal(t, []string{"reset", "from 0", "from 1", "from 2", "late", "reset", "after the gap"}, heard[i], "node %d", i)
		}
	})
}
