package kv_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// watcher writes down what it is told of a prefix. It breaks off now and then, and goes on from
// where it was.
type watcher struct {
	prefix string
	from   kv.Rev
	told   []string
	rng    *rand.Rand
	slow   int // ms, at most, for each change
}

func (w *watcher) watch(ctx context.Context, k *kv.KV) {
	many := w.rng.IntN(500)
	for ch, err := range k.Watch(ctx, w.prefix, kv.From(w.from)) {
		if many--; err != nil || many < 0 {
			return
		}
		if w.from = ch.Rev; ch.Kind != kv.Synced {
			w.told = append(w.told, line(ch))
		}
		time.Sleep(time.Duration(w.rng.IntN(w.slow+1)) * time.Millisecond)
	}
}

func line(ch kv.Change) string {
	return fmt.Sprintf("%v %s=%s at %d, last %v, new %v", ch.Kind, ch.Entry.Key, ch.Entry.Value, ch.Rev, ch.Last, ch.Prev == nil)
}

// mix changes a few keys at random.
func mix(rng *rand.Rand, value string) func(*kv.Tx) error {
	return func(tx *kv.Tx) error {
		for range 1 + rng.IntN(6) {
			key := []string{"a", "b/1", "b/2", "b/12", "c"}[rng.IntN(5)]
			if rng.IntN(4) == 0 {
				tx.Delete(key)
				continue
			}
			tx.Put(key, []byte(value))
		}
		return nil
	}
}

func TestWhoeverWatchesIsToldTheSameWhileLeadersAreLost(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &troubled{Cluster: withClient(t)}
		for i := range c.now {
			c.now[i].Store(c.Node(i)) // the watchers begin before the trouble
		}
		begin, err := c.Node(0).KV("").Put(t.Context(), "begin", nil)
		require.NoError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		var all []*watcher
		var callers []func()
		var watching sync.WaitGroup
		for i := range 12 {
			w := &watcher{prefix: []string{"", "a", "b/", "b/1"}[i%4], from: begin, rng: rand.New(rand.NewPCG(4, uint64(i))), slow: i / 4 * 10}
			all = append(all, w)
			watching.Go(func() {
				for ctx.Err() == nil {
					w.watch(ctx, c.now[(i+i/4)%4].Load().KV(""))
					time.Sleep(10 * time.Millisecond)
				}
			})
		}
		for i := range 4 {
			callers = append(callers, func() {
				rng := rand.New(rand.NewPCG(5, uint64(i)))
				for n := range 400 {
					time.Sleep(time.Duration(rng.IntN(60)) * time.Millisecond)
					ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
					_, _ = c.now[(i+n)%4].Load().KV("").Txn(ctx, mix(rng, fmt.Sprint(i, ".", n)))
					cancel()
				}
			})
		}
		c.during(t, 4, callers...)
		time.Sleep(time.Minute)
		stop()
		watching.Wait()
		for _, w := range all {
			var want []string
			for ch, err := range c.Node(0).KV("").Watch(t.Context(), w.prefix, kv.From(begin)) {
				require.NoError(t, err)
				if ch.Kind == kv.Synced {
					break
				}
				want = append(want, line(ch))
			}
			require.Greater(t, len(want), 100, "vacuous")
			require.Equal(t, want, w.told, w.prefix)
		}
	})
}
