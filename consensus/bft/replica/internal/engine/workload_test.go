package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node/nodetest/linear"
)

// workload has two members compete for a lock, a counter and a key. No call may
// fail: with at most f faulty replicas the cluster stays available.
type workload struct {
	cluster *cluster
	clients []*bft.Client
	stopped atomic.Bool
	wg      sync.WaitGroup

	holders      atomic.Int32
	token        atomic.Uint64
	holds, calls atomic.Int64
	counter      linear.History[int64, int64]
	register     linear.History[linear.Access[string], string]
}

func (c *cluster) work() *workload {
	w := &workload{cluster: c, clients: []*bft.Client{c.dial("alice"), c.dial("bob")}}
	ctx, cancel := context.WithCancel(context.Background())
	for i, client := range w.clients {
		w.loop(ctx, &w.holds, func(ctx context.Context, _ int) error { return client.Mutex("contended").Do(ctx, w.hold) })
		w.loop(ctx, &w.calls, func(ctx context.Context, n int) error { return w.access(ctx, client, i, n) })
	}
	c.tb.Cleanup(func() {
		cancel()
		w.wg.Wait()
	})
	return w
}

func (w *workload) loop(ctx context.Context, count *atomic.Int64, f func(context.Context, int) error) {
	w.wg.Go(func() {
		for n := 0; !w.stopped.Load(); n++ {
			call, cancel := context.WithTimeout(ctx, patience)
			err := f(call, n)
			cancel()
			if ctx.Err() != nil || !assert.NoError(w.cluster.tb, err) {
				return
			}
			count.Add(1)
		}
	})
}

func (w *workload) hold(_ context.Context, h *lock.Hold) error {
	defer w.holders.Add(-1)
	if w.holders.Add(1) > 1 {
		return errors.New("two holds overlap")
	}
	if last := w.token.Swap(uint64(h.Token())); last != 0 && uint64(h.Token()) != last+1 {
		return fmt.Errorf("token %d follows %d", h.Token(), last)
	}
	time.Sleep(5 * time.Millisecond)
	return nil
}

func (w *workload) access(ctx context.Context, client *bft.Client, who, n int) (err error) {
	switch (who + n) % 3 {
	case 0:
		_, err = w.counter.Record("counter", 1, func() (int64, error) { return client.Counter("counter").Add(ctx, 1) })
	case 1:
		value := fmt.Sprint(who, "/", n)
		_, err = w.register.Record("key", linear.Access[string]{Write: true, Value: value}, func() (string, error) {
			_, err := client.KV("").Put(ctx, "key", []byte(value))
			return value, err
		})
	default:
		_, err = w.register.Record("key", linear.Access[string]{}, func() (string, error) {
			entry, err := client.KV("").Get(ctx, "key")
			if errors.Is(err, kv.ErrNotFound) {
				err = nil
			}
			return string(entry.Value), err
		})
	}
	return err
}

// proceed waits for some more holds and calls, and for every replica's turn to propose.
func (w *workload) proceed(despite string) {
	c := w.cluster
	c.tb.Helper()
	holds, calls, height := w.holds.Load()+4, w.calls.Load()+8, c.top()+int64(len(c.charter.Replicas))+1
	c.await("work proceeds despite "+despite, func() bool {
		return w.holds.Load() >= holds && w.calls.Load() >= calls && c.top() >= height
	})
}

// finish stops the calls and checks their history.
func (w *workload) finish() {
	w.stopped.Store(true)
	w.wg.Wait()
	assert.NoError(w.cluster.tb, w.counter.Check(linear.Counter()))
	assert.NoError(w.cluster.tb, w.register.Check(linear.Register[string]()))
}
