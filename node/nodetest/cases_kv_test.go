package nodetest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

// The voter jumps over the changes that its watchers wait for, and nothing changes after
// that: whoever relied on new changes to wake up would sleep for ever.
func TestKV07_AThousandWatchersAreToldWhatCameWithASnapshot(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := newEars()
		c := nodetest.New(t, 3, shortLogs(), e.option())
		lead := c.Index(c.WaitLeader(t.Context()))
		late := (lead + 1) % 3
		const n = 1000
		ctx, cancel := context.WithCancel(t.Context())
		var watchers, synced sync.WaitGroup
		var told, wrong atomic.Int64
		synced.Add(n)
		for i := range n {
			begun := sync.OnceFunc(synced.Done)
			watchers.Go(func() {
				next := 0
				for ch, err := range c.Node(late).KV("").Watch(ctx, fmt.Sprintf("w/%04d/", i)) {
					switch {
					case err != nil:
						return
					case ch.Kind == kv.Synced:
						begun()
					case ch.Kind != kv.Put || string(ch.Entry.Value) != fmt.Sprint(next):
						wrong.Add(1)
					default:
						next++
						told.Add(1)
					}
				}
			})
		}
		synced.Wait()
		change := func(value int) {
			for i := 0; i < n; i += 100 {
				_, err := c.Node(lead).KV("").Txn(t.Context(), func(tx *kv.Tx) error {
					for j := range 100 {
						tx.Put(fmt.Sprintf("w/%04d/x", i+j), fmt.Append(nil, value))
					}
					return nil
				})
				require.NoError(t, err)
			}
		}
		c.Isolate(late)
		change(0)
		change(1)
		fill(t, c.Node(lead), 240, 16<<10)
		time.Sleep(15 * time.Second) // what was on its way is not delivered any more
		require.Zero(t, told.Load())
		c.Heal()
		await(t, "the voter caught up by a snapshot", func() bool { return e.jumps.Load() > 0 })
		time.Sleep(time.Second)
		require.EqualValues(t, 2*n, told.Load(), "within a second")
		change(2)
		time.Sleep(time.Second)
		require.EqualValues(t, 3*n, told.Load(), "and what comes later")
		require.Zero(t, wrong.Load(), "in order and once")
		cancel()
		watchers.Wait()
	})
}
