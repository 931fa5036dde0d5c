package kv_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func value(t *testing.T, k *kv.KV, key string, opts ...kv.ReadOption) string {
	t.Helper()
	e, err := k.Get(t.Context(), key, opts...)
	require.NoError(t, err)
	return string(e.Value)
}

func TestAReplicaThatIsCutOffAnswersWhatMayBeOldAndSaysWhenItIsTooOld(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		for i := range 3 { // the leader is among them: one that is deposed makes nothing fresh
			old, new := fmt.Sprint("old", i), fmt.Sprint("new", i)
			other, own := c.Node((i+1)%3).KV(""), c.Node(i).KV("")
			_, err := other.Put(t.Context(), "k", []byte(old))
			require.NoError(t, err)
			time.Sleep(10 * time.Second) // nobody reads, and still it knows how old it is
			cut := time.Now()
			c.Isolate(i)
			_, err = other.Put(t.Context(), "k", []byte(new))
			require.NoError(t, err)

			time.Sleep(10 * time.Second)
			began := time.Now()
			require.Equal(t, old, value(t, own, "k", kv.Stale(15*time.Second)))
			require.Zero(t, time.Since(began), "without a question to anybody")
			for e, err := range own.Scan(t.Context(), "", kv.Stale(15*time.Second)) {
				require.NoError(t, err)
				require.Equal(t, old, string(e.Value))
			}

			_, err = own.Get(t.Context(), "k", kv.Stale(9*time.Second))
			require.ErrorIs(t, err, consensus.ErrStale)
			late, ok := errors.AsType[*consensus.StaleError](err)
			require.True(t, ok)
			require.GreaterOrEqual(t, late.Age, began.Sub(cut))
			require.Less(t, late.Age, began.Sub(cut)+3*time.Second)
			require.Less(t, time.Since(began), 3*time.Second, "at once, not when ctx ends")

			c.Heal()
			require.Equal(t, new, value(t, own, "k", kv.Stale(0)))
			time.Sleep(5 * time.Second)
		}
	})
}

func TestANodeWithoutAReplicaAsksTheVotersForWhatMayBeOld(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		k := c.Node(3).KV("")
		_, err := k.Put(t.Context(), "k", []byte("old"))
		require.NoError(t, err)
		time.Sleep(5 * time.Second)
		for i := range 3 { // whichever it asks first
			c.Partition([]int{i}, []int{(i + 1) % 3, (i + 2) % 3}) // it hears all of them
			_, err := c.Node((i+1)%3).KV("").Put(t.Context(), "k", fmt.Append(nil, i))
			require.NoError(t, err)
			time.Sleep(3 * time.Second)
			require.Equal(t, fmt.Sprint(i), value(t, k, "k", kv.Stale(2*time.Second)))
			c.Heal()
			time.Sleep(3 * time.Second)
		}
		c.Partition([]int{0}, []int{1}, []int{2})
		time.Sleep(20 * time.Second)
		require.Equal(t, "2", value(t, k, "k", kv.Stale(time.Minute)), "without a quorum")
		_, err = k.Get(t.Context(), "k", kv.Stale(10*time.Second))
		require.ErrorIs(t, err, consensus.ErrStale)
		c.Isolate(3)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err = k.Get(ctx, "k", kv.Stale(time.Minute))
		require.ErrorIs(t, err, consensus.ErrNoQuorum)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

// Whoever has seen a revision sees nothing from before it, on whatever replica.
func TestAReadAtLeastAtARevisionHasIt(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		rev, err := c.Node(0).KV("").Put(t.Context(), "k", nil)
		require.NoError(t, err)
		for n := range 200 {
			want := fmt.Sprint(n)
			rev, err = c.Node(n%4).KV("").Put(t.Context(), "k", []byte(want))
			require.NoError(t, err)
			for i := range 4 {
				require.Equal(t, want, value(t, c.Node(i).KV(""), "k", kv.AtLeast(rev)), "at n%d", i)
			}
		}
		for i := range 4 {
			k := c.Node(i).KV("")
			_, err = k.Get(t.Context(), "k", kv.AtLeast(rev+1))
			require.ErrorIs(t, err, consensus.ErrInvalid, "it has not happened")
			require.Equal(t, "199", value(t, k, "k", kv.AtLeast(0)), "who knows of nothing sees all")
		}
		c.Isolate(2)
		late, err := c.Node(0).KV("").Put(t.Context(), "k", []byte("late"))
		require.NoError(t, err)
		require.Equal(t, "199", value(t, c.Node(2).KV(""), "k", kv.AtLeast(rev)))
		_, err = c.Node(2).KV("").Get(t.Context(), "k", kv.AtLeast(late))
		require.ErrorIs(t, err, consensus.ErrStale)
		_, err = c.Node(2).KV("").Get(t.Context(), "k", kv.AtLeast(rev), kv.Stale(time.Nanosecond))
		require.ErrorIs(t, err, consensus.ErrStale, "both hold")
	})
}

func TestAWatchMayBeginWithAnOldState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		_, err := c.Node(0).KV("").Put(t.Context(), "k", []byte("1"))
		require.NoError(t, err)
		time.Sleep(time.Second)
		c.Isolate(2)
		_, err = c.Node(0).KV("").Put(t.Context(), "k", []byte("2"))
		require.NoError(t, err)
		var seen []string
		for ch, err := range c.Node(2).KV("").Watch(t.Context(), "", kv.Stale(time.Minute)) {
			require.NoError(t, err)
			if seen = append(seen, fmt.Sprint(ch.Kind, string(ch.Entry.Value))); ch.Kind == kv.Synced {
				c.Heal()
			}
			if len(seen) == 3 {
				break
			}
		}
		require.Equal(t, []string{"Init1", "Synced", "Put2"}, seen)
	})
}

func TestChildrenAreOneLevelOfTheHierarchy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		k := c.Node(0).KV("reg/")
		for _, key := range []string{"a", "a/b", "a/b/1", "a/b/2", "a/c", "a/d/e/f", "ab", "z/1"} {
			_, err := k.Put(t.Context(), key, []byte(key))
			require.NoError(t, err)
		}
		for dir, want := range map[string][]string{
			"": {"a", "a/", "ab", "z/"}, "a": {"a/b", "a/b/", "a/c", "a/d/"}, "a/": {"a/b", "a/b/", "a/c", "a/d/"}, "a/b": {"a/b/1", "a/b/2"}, "x": nil,
		} {
			var got []string
			for e, err := range c.Node(3).KV("reg/").Children(t.Context(), dir) {
				require.NoError(t, err)
				got = append(got, e.Key)
				require.Equal(t, e.Key[len(e.Key)-1] == '/', e.Rev == 0)
			}
			require.Equal(t, want, got, "of %q", dir)
		}
	})
}

// More than fit a page, while they come and go: moving is one step, so none is missing or
// there twice.
func TestChildrenOfABusyDirectoryAreOneRevision(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 1)
		k := c.Node(0).KV("")
		const n = 2000
		for i := 0; i < n; i += 100 {
			_, err := k.Txn(t.Context(), func(tx *kv.Tx) error {
				for j := range 100 {
					tx.Put(fmt.Sprintf("d/%05d/x", i+j), nil)
				}
				return nil
			})
			require.NoError(t, err)
		}
		stop, done := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(done)
			for i := 0; ; i++ { // the first goes behind the last
				select {
				case <-stop:
					return
				default:
				}
				if _, err := k.Txn(t.Context(), func(tx *kv.Tx) error {
					tx.Delete(fmt.Sprintf("d/%05d/x", i))
					tx.Put(fmt.Sprintf("d/%05d/x", i+n), nil)
					return nil
				}); err != nil {
					t.Error(err)
					return
				}
			}
		}()
		for range 20 {
			first, count := 0, 0
			for e, err := range k.Children(t.Context(), "d") {
				require.NoError(t, err)
				var i int
				_, err = fmt.Sscanf(e.Key, "d/%05d/", &i)
				require.NoError(t, err)
				if count == 0 {
					first = i
				}
				require.Equal(t, first+count, i)
				count++
			}
			require.Equal(t, n, count)
		}
		close(stop)
		<-done
	})
}
