//go:build procedures && linux

package memory

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/workqueue"
)

// A kind is tasks or keys.
type kind struct {
	refusal error
	// write stores all of the payloads or none.
	write func(ctx context.Context, c *cluster, payloads [][]byte) error
	// drain empties the state, and returns what was in it.
	drain func(c *cluster) map[identity]bool
}

var (
	tasks = kind{workqueue.ErrFull, submitTo(workedQueue), drainTasks}
	keys  = kind{consensus.ErrOverloaded, putKeys, drainKeys}
)

// randomBatch returns as many incompressible payloads as fit comfortably in one transaction.
func randomBatch(size int) [][]byte {
	batch := make([][]byte, min(128, 500_000/size))
	for i := range batch {
		batch[i] = make([]byte, size)
		_, _ = rand.Read(batch[i]) // it never fails
	}
	return batch
}

// fill writes until a call fails, and returns what was accepted.
func (k kind) fill(ctx context.Context, c *cluster, size int) (accepted []identity, err error) {
	for {
		batch := randomBatch(size)
		if err := k.write(ctx, c, batch); err != nil {
			return accepted, err
		}
		for _, payload := range batch {
			accepted = append(accepted, sha256.Sum256(payload))
		}
	}
}

// requireDrained empties the state, and requires that it had everything that was accepted.
func (k kind) requireDrained(c *cluster, accepted []identity) {
	require.NotEmpty(c.t, accepted)
	found := k.drain(c)
	lost := slices.DeleteFunc(slices.Clone(accepted), func(id identity) bool { return found[id] })
	require.Zero(c.t, len(lost), "so many of %d accepted payloads are lost", len(accepted))
}

func submitTo(queue string) func(context.Context, *cluster, [][]byte) error {
	return func(ctx context.Context, c *cluster, payloads [][]byte) error {
		q, err := workqueue.Open[[]byte](c.client, queue, workqueue.Config{})
		if err == nil {
			_, err = q.SubmitSlice(ctx, payloads)
		}
		return err
	}
}

func (c *cluster) unfinished(queue string) int {
	q, err := workqueue.Open[[]byte](c.client, queue, workqueue.Config{})
	require.NoError(c.t, err)
	s, err := q.Stats(c.ctx)
	require.NoError(c.t, err)
	return s.Ready + s.Scheduled + s.Waiting + s.Running + s.Retry
}

func drainTasks(c *cluster) map[identity]bool {
	require.NoError(c.t, os.WriteFile(filepath.Join(c.folder, workFile), nil, 0o600))
	c.await("the end of the backlog", func() bool { return c.unfinished(workedQueue) == 0 })
	ran, err := os.ReadFile(filepath.Join(c.folder, ranFile))
	require.NoError(c.t, err)
	found := map[identity]bool{}
	for id := range slices.Chunk(ran, sha256.Size) {
		found[identity(id)] = true
	}
	return found
}

const keyPrefix = "data/"

func putKeys(ctx context.Context, c *cluster, values [][]byte) error {
	_, err := c.client.KV("").Txn(ctx, func(tx *kv.Tx) error {
		for _, value := range values {
			tx.Put(fmt.Sprintf("%s%x", keyPrefix, value[:10]), value)
		}
		return nil
	})
	return err
}

func drainKeys(c *cluster) map[identity]bool {
	found := map[identity]bool{}
	for entry, err := range c.client.KV("").Scan(c.ctx, keyPrefix) {
		require.NoError(c.t, err)
		found[sha256.Sum256(entry.Value)] = true
	}
	_, err := c.client.KV("").DeletePrefix(c.ctx, keyPrefix)
	require.NoError(c.t, err)
	return found
}

// numberedKey has 16 bytes. Consecutive numbers give names that are far apart.
func numberedKey(i int) string { return fmt.Sprintf("key/%012x", uint32(i)*2654435761) }

// concurrently calls fn for 0 to n-1 from several goroutines, and stops at the first error.
func concurrently(n, callers int, fn func(i int) error) error {
	failed, fail := context.WithCancelCause(context.Background())
	defer fail(nil)

	var next atomic.Int64
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && failed.Err() == nil; i = int(next.Add(1)) - 1 {
				if err := fn(i); err != nil {
					fail(err)
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(failed)
}
