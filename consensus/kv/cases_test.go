package kv_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

// withClient is three voters, and node 3, which has no replica.
func withClient(t *testing.T) *nodetest.Cluster {
	return nodetest.New(t, 4, nodetest.Configure(func(i int, c *node.Config) { c.Expect, c.NonVoter = 3, i == 3 }))
}

// tally counts what certainly has happened, and asks for what may have.
type tally struct {
	mu      sync.Mutex // guards what follows
	done    int
	unknown []*consensus.UnknownError
}

func (y *tally) add(err error) {
	y.mu.Lock()
	defer y.mu.Unlock()
	if u, ok := errors.AsType[*consensus.UnknownError](err); ok {
		y.unknown = append(y.unknown, u)
	} else if err == nil {
		y.done++
	}
}

func (y *tally) settle(t *testing.T) int {
	require.NotEmpty(t, y.unknown, "vacuous: no answer was lost")
	for _, u := range y.unknown {
		err := u.Retry(t.Context())
		if !errors.Is(err, kv.ErrConflict) {
			require.NoError(t, err)
			y.done++
		}
	}
	return y.done
}

func TestKV02_NoCallHappensTwiceHoweverItsAnswerIsLost(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		n := c.Node(3)
		var adds, swaps tally
		var wg sync.WaitGroup
		soon := func(call func(ctx context.Context) error) error {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			return call(ctx)
		}
		for range 3 {
			wg.Go(func() {
				for range 300 {
					time.Sleep(20 * time.Millisecond)
					adds.add(soon(func(ctx context.Context) error {
						_, err := n.Counter("adds").Add(ctx, 1)
						return err
					}))
				}
			})
			wg.Go(func() {
				for range 300 {
					e, err := n.KV("").Get(t.Context(), "swaps")
					if err != nil && !errors.Is(err, kv.ErrNotFound) {
						t.Error(err)
						return
					}
					time.Sleep(20 * time.Millisecond)
					count, _ := strconv.Atoi(string(e.Value))
					swaps.add(soon(func(ctx context.Context) error {
						_, err := n.KV("").Put(ctx, "swaps", fmt.Append(nil, count+1), kv.IfRev(e.Rev))
						return err
					}))
				}
			})
		}
		for i := range 10 {
			lead := c.Index(c.WaitLeader(t.Context()))
			c.OneWay(lead, 3) // every tenth answer or so does not arrive
			time.Sleep(200 * time.Millisecond)
			c.Heal()
			time.Sleep(time.Second)
			if i%3 == 2 {
				c.Crash(lead)
				c.Restart(lead)
			}
		}
		wg.Wait()
		got, err := n.Counter("adds").Get(t.Context())
		require.NoError(t, err)
		require.LessOrEqual(t, got, int64(adds.done+len(adds.unknown)))
		want := adds.settle(t)
		got, err = n.Counter("adds").Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, int64(want), got)
		want = swaps.settle(t)
		e, err := n.KV("").Get(t.Context(), "swaps")
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(want), string(e.Value))
	})
}

// changes watches in the background, without the marks. It ends with the test.
func changes(t *testing.T, k *kv.KV, prefix string, opts ...kv.ReadOption) <-chan kv.Change {
	ctx, cancel := context.WithCancel(t.Context())
	seen, done := make(chan kv.Change, 64), make(chan struct{})
	synced := make(chan struct{})
	go func() {
		defer close(done)
		begin := sync.OnceFunc(func() { close(synced) })
		for ch, err := range k.Watch(ctx, prefix, opts...) {
			if err != nil {
				return
			}
			if ch.Kind != kv.Synced {
				seen <- ch
				continue
			}
			begin()
		}
	}()
	t.Cleanup(func() { cancel(); <-done })
	<-synced
	return seen
}

func TestKV04_DeletesAreChangesLikeAnyOther(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		k := c.Node(0).KV("")
		for _, key := range []string{"p/a", "p/b", "p/c"} {
			_, err := k.Put(t.Context(), key, nil)
			require.NoError(t, err)
		}
		for _, at := range []int{1, 3} {
			seen := changes(t, c.Node(at).KV(""), "p/")
			for range 3 {
				require.Equal(t, kv.Init, (<-seen).Kind)
			}
			for _, key := range []string{"p/c", "p/b", "other", "p/a"} {
				_, err := k.Put(t.Context(), "other", nil)
				require.NoError(t, err)
				_, err = k.Delete(t.Context(), key)
				require.NoError(t, err)
			}
			time.Sleep(10 * time.Second)
			var last kv.Rev
			for _, key := range []string{"p/c", "p/b", "p/a"} {
				ch := <-seen
				require.Equal(t, kv.Delete, ch.Kind)
				require.Equal(t, key, ch.Entry.Key)
				require.Greater(t, ch.Rev, last)
				last = ch.Rev
			}
			require.Empty(t, seen, "nobody is told of other keys")
			for _, key := range []string{"p/a", "p/b", "p/c"} {
				_, err := k.Put(t.Context(), key, nil)
				require.NoError(t, err)
				require.Equal(t, key, (<-seen).Entry.Key, "an empty prefix is watched on")
			}
		}
	})
}

// load changes keys below "load/" 100 times in one step; the values count on from from.
func load(t *testing.T, k *kv.KV, from int) kv.Rev {
	rev, err := k.Txn(t.Context(), func(tx *kv.Tx) error {
		for j := range 100 {
			tx.Put(fmt.Sprint("load/", j), fmt.Append(nil, from+j))
		}
		return nil
	})
	require.NoError(t, err)
	return rev
}

// told measures how late a watcher is told of changes of "tick" until stop is called.
func told(t *testing.T, k *kv.KV) (tick func(*kv.KV), latest func() time.Duration) {
	seen := changes(t, k, "tick")
	var worst time.Duration
	return func(by *kv.KV) {
			_, err := by.Put(t.Context(), "tick", nil)
			require.NoError(t, err)
			began := time.Now()
			<-seen
			worst = max(worst, time.Since(began))
		}, func() time.Duration {
			return worst
		}
}

func TestKV08_ASlowWatcherHoldsUpNobodyAndMissesNothing(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		writer := c.Node(0).KV("")
		for _, at := range []int{0, 3} { // at a replica, and over the network
			k := c.Node(at).KV("")
			tick, latest := told(t, k)
			const n = 3000
			var wg sync.WaitGroup
			for range 5 {
				wg.Go(func() {
					next := 0
					for ch, err := range k.Watch(t.Context(), "load/", kv.Stale(time.Minute)) {
						if err != nil {
							t.Error(err)
							return
						}
						if ch.Kind != kv.Put {
							continue
						}
						if want := fmt.Sprint(next); string(ch.Entry.Value) != want {
							t.Errorf("%s came as change %s", ch.Entry.Value, want)
							return
						}
						if next++; next == n {
							return
						}
						time.Sleep(time.Millisecond)
					}
				})
			}
			time.Sleep(time.Second)
			for i := range n / 100 {
				load(t, writer, 100*i)
				tick(writer)
			}
			wg.Wait()
			require.Less(t, latest(), 100*time.Millisecond)
		}
	})
}

func TestKV08_AWatcherOfForgottenHistoryLearnsWhereToGoOn(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		writer := c.Node(0).KV("")
		first := load(t, writer, 0)
		for _, at := range []int{0, 3} {
			var gone *kv.CompactedError
			last := first
			for ch, err := range c.Node(at).KV("").Watch(t.Context(), "load/", kv.From(first)) {
				if errors.As(err, &gone) {
					break
				}
				require.NoError(t, err)
				if last = ch.Rev; ch.Kind == kv.Put {
					continue // it takes all that is under way and no more
				}
				var end kv.Rev
				for i := range 50 { // more than is kept for one who does not take it
					end = load(t, writer, 100*i)
				}
				require.NoError(t, writer.Compact(t.Context(), end))
			}
			require.ErrorIs(t, gone, kv.ErrCompacted)
			require.Greater(t, gone.Oldest, last)
			rev := load(t, writer, 0)
			for ch, err := range c.Node(at).KV("").Watch(t.Context(), "load/", kv.From(gone.Oldest)) {
				require.NoError(t, err)
				if ch.Rev == rev {
					break
				}
			}
			first = rev
		}
		require.ErrorIs(t, writer.Compact(t.Context(), first+1), consensus.ErrInvalid, "it has not happened")
	})
}

func TestKV14_AWatchFromTheRevisionOfAnEmptyStoreSeesTheFirstChange(t *testing.T) {
	for _, last := range []kv.Rev{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			k := nodetest.Single(t).KV("")
			seen := changes(t, k, "", kv.From(last))
			_, err := k.Put(t.Context(), "k", []byte("1"))
			require.NoError(t, err)
			require.Equal(t, "k", (<-seen).Entry.Key)
		})
	}
}

// A lock or a queue built from watches has one for each who waits.
func TestANodeWithoutAReplicaHasThousandsOfWatches(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		const n = 1000
		var all []<-chan kv.Change
		for i := range n {
			all = append(all, changes(t, c.Node(3).KV(""), fmt.Sprint("k", i, "/")))
		}
		for i := range n {
			_, err := c.Node(0).KV("").Put(t.Context(), fmt.Sprint("k", i, "/x"), nil)
			require.NoError(t, err)
		}
		for i := range n {
			require.Equal(t, fmt.Sprint("k", i, "/x"), (<-all[i]).Entry.Key)
		}
	})
}
