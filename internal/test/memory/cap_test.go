//go:build procedures && linux

package memory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// capLoad is what TestVotersUnderAMemoryCap fills a cluster with.
type capLoad struct {
	name           string
	tasks          bool
	bytes, perCall int
	callsToFree    int
}

// The kernel enforces the container's size of the sizing rule, while many callers write at once.
// With -short, as in .ci/run rigs, one voter gets the first load.
func TestVotersUnderAMemoryCap(t *testing.T) {
	loads := []capLoad{
		{"large_values", false, kv.MaxValue, 1, 2},
		{"small_values", false, 10, 100, 100},
		{"small_tasks", true, 10, 100, 0},
		{"large_tasks", true, 100_000, 1, 0},
	}
	voters, callers, memoryBytes := 3, 12, 150
	if testing.Short() {
		loads, voters, callers, memoryBytes = loads[:1], 1, 4, 64
	}

	for _, load := range loads {
		t.Run(load.name, func(t *testing.T) {
			c := newCluster(t, voters)
			c.sizes, c.durable, c.capped, c.env = sizesFor(memoryBytes), true, true, []string{"GOMAXPROCS=2"}
			c.start()
			testCap(t, c, load, callers)
			c.awaitHealthy()
			c.logPeaks(fmt.Sprintf("under a cap of %d MiB", c.sizes.container))
		})
	}
}

func testCap(t *testing.T, c *cluster, load capLoad, callers int) {
	ctx, client := c.ctx, c.client
	require.NoError(t, client.Admin().SetLimit(ctx, node.LimitKeys, 1<<40))
	q, err := workqueue.Open[[]byte](client, "capped", workqueue.Config{MaxReady: 1 << 30})
	require.NoError(t, err)
	first, err := q.Submit(ctx, nil)
	require.NoError(t, err)
	s, err := client.Session(ctx, time.Minute)
	require.NoError(t, err)
	held, err := client.Mutex("held").Lock(ctx, lock.WithSession(s))
	require.NoError(t, err)

	var calls atomic.Int64
	refusal := concurrently(1<<30, callers, func(call int) error {
		calls.Add(1)
		return load.add(c, q, call)
	})
	require.ErrorIs(t, refusal, map[bool]error{false: consensus.ErrOverloaded, true: workqueue.ErrFull}[load.tasks])
	require.ErrorContains(t, refusal, `limit "memory_bytes"`)
	limits, err := client.Admin().Limits(ctx)
	require.NoError(t, err)
	require.Equal(t, node.LimitMemoryBytes, limits[0].Name)
	require.LessOrEqual(t, limits[0].Used, int64(c.sizes.memoryBytes)<<20)

	// The same calls again are refused, or overwrite. They cause snapshots of the full state.
	require.NoError(t, concurrently(int(calls.Load()), callers, func(call int) error {
		if err := load.add(c, q, call); err != nil && !strings.Contains(err.Error(), "memory_bytes") {
			return err
		}
		return nil
	}))

	require.NoError(t, held.Unlock(ctx))
	_, err = client.Mutex("new").Lock(ctx, lock.WithSession(s))
	require.NoError(t, err)

	working, stop := context.WithCancel(ctx)
	var worker sync.WaitGroup
	defer worker.Wait()
	defer stop()
	worker.Go(func() {
		defer stop()
		_ = q.Handle(working, func(context.Context, *workqueue.Task[[]byte]) error { return nil }, workqueue.Workers{})
	})
	_, err = q.Wait(working, first)
	require.NoError(t, err)

	// The usage includes the index of dropped changes, which varies by up to 1 MiB as keys change.
	// A load of keys therefore frees about 2 MiB.
	require.NoError(t, concurrently(load.callsToFree, 1, func(call int) error {
		return load.forKeys(c, call, func(tx *kv.Tx, key string) { tx.Delete(key) })
	}))
	c.await("room for tasks", func() bool {
		err = load.add(c, q, 1<<20)
		return !load.tasks || !errors.Is(err, workqueue.ErrFull)
	})
	require.NoError(t, err, "nothing fits after some was freed")
}

// add submits further tasks, or writes the keys that belong to the number of the call.
func (l capLoad) add(c *cluster, q *workqueue.Queue[[]byte], call int) error {
	value := make([]byte, l.bytes)
	if l.tasks {
		_, err := q.SubmitSlice(c.ctx, slices.Repeat([][]byte{value}, l.perCall))
		return err
	}
	return l.forKeys(c, call, func(tx *kv.Tx, key string) { tx.Put(key, value) })
}

// forKeys applies op to the keys of a call, in one transaction.
func (l capLoad) forKeys(c *cluster, call int, op func(tx *kv.Tx, key string)) error {
	_, err := c.client.KV("").Txn(c.ctx, func(tx *kv.Tx) error {
		for i := range l.perCall {
			op(tx, numberedKey(call*l.perCall+i))
		}
		return nil
	})
	return err
}
