package twophase

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/session"
)

// batchDelay is how long the record of a complete transaction waits for others to be deleted with.
const batchDelay = 20 * time.Millisecond

// cleanup deletes the records of complete transactions in batches, so that Do does not wait for it.
type cleanup struct {
	mu   sync.Mutex
	keys []string
}

// add schedules a deletion on a goroutine of the node, which Leave waits for and Close stops.
// Recovery deletes the records that stay.
func (c *cleanup) add(s *session.Session, store *kv.KV, key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.keys = append(c.keys, key); len(c.keys) > 1 {
		return
	}
	done := s.Running()
	s.Keeper().Go(func(ctx context.Context) {
		defer done()
		sleep(ctx, batchDelay)
		ctx, cancel := context.WithTimeout(ctx, grace)
		defer cancel()
		for keys := range slices.Chunk(c.take(), kv.MaxOps) {
			_, err := store.Txn(ctx, func(t *kv.Tx) error {
				for _, key := range keys {
					t.Delete(key)
				}
				return nil
			})
			if err != nil {
				return
			}
		}
	})
}

func (c *cleanup) take() (keys []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys, c.keys = c.keys, nil
	return keys
}
