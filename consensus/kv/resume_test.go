package kv_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/numbertest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

// A cluster without a Dir that was stopped as a whole begins anew, and what its consumers
// remember is of another one.
func TestAWatchFromARevisionThatHasNotHappenedIsRefused(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		for _, at := range []int{0, 1, 2, 3} { // at the leader, at followers, and over the network
			k := c.Node(at).KV("jobs/")
			e, err := k.Append(t.Context(), "", nil)
			require.NoError(t, err)
			var gone *kv.CompactedError
			for _, err := range k.Watch(t.Context(), "", kv.From(e.Rev+1)) {
				require.ErrorIs(t, err, kv.ErrCompacted)
				require.ErrorAs(t, err, &gone)
			}
			require.NotNil(t, gone)
			for ch, err := range k.Watch(t.Context(), "", kv.From(gone.Oldest)) {
				require.NoError(t, err)
				require.Equal(t, fmt.Sprintf("%020d", numbertest.Base(t, c.Node(0))+1), ch.Entry.Key, "all that there is can be told")
				break
			}
		}
	})
}

// A revision may be newer than the replica that is to go on from it.
func TestAWatchFromARevisionThatItsReplicaDoesNotHaveYetGoesOn(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := cluster(t, 3)
		lead := c.Index(c.WaitLeader(t.Context()))
		writer, behind := c.Node(lead).KV(""), (lead+1)%3
		for i := range 5 {
			c.OneWay(lead, behind)
			rev, err := writer.Put(t.Context(), "k", fmt.Append(nil, i))
			require.NoError(t, err)
			seen := make(chan error, 1)
			go func() {
				for ch, err := range c.Node(behind).KV("").Watch(t.Context(), "", kv.From(rev)) {
					if err == nil && ch.Kind != kv.Put {
						continue
					}
					if err == nil && string(ch.Entry.Value) != "next" {
						err = errors.New("it was told " + string(ch.Entry.Value))
					}
					seen <- err
					return
				}
			}()
			time.Sleep(time.Duration(i) * 100 * time.Millisecond)
			c.Heal()
			_, err = writer.Put(t.Context(), "k", []byte("next"))
			require.NoError(t, err)
			require.NoError(t, <-seen)
		}
	})
}

// Who collects the changes of a transaction must know when they are complete, also if the
// transaction goes on with keys that it does not watch.
func TestTheLastChangeThatAWatcherSeesOfATransactionIsMarked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := withClient(t)
		k := c.Node(0).KV("")
		begin, err := k.Put(t.Context(), "other", nil)
		require.NoError(t, err)
		var live []<-chan kv.Change
		for _, at := range []int{0, 3} {
			live = append(live, changes(t, c.Node(at).KV("a/"), ""))
		}
		for _, keys := range [][]string{{"a/1", "b", "a/2", "c", "d"}, {"b", "a/3"}, {"a/4"}} {
			_, err := k.Txn(t.Context(), func(tx *kv.Tx) error {
				for _, key := range keys {
					tx.Put(key, nil)
				}
				return nil
			})
			require.NoError(t, err)
		}
		for _, at := range []int{0, 3} {
			past := changes(t, c.Node(at).KV("a/"), "", kv.From(begin))
			for _, seen := range []<-chan kv.Change{live[at/3], past} {
				for _, want := range []string{"1 false", "2 true", "3 true", "4 true"} {
					ch := <-seen
					require.Equal(t, want, fmt.Sprint(ch.Entry.Key, " ", ch.Last))
				}
			}
		}
	})
}

func TestTheEndOfAWatchNamesItOnce(t *testing.T) {
	testsize.LargeRaced(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var ended error
	for _, ended = range nodetest.Single(t).KV("jobs/").Watch(ctx, "a") {
		cancel()
	}
	require.EqualError(t, ended, `watch "a": context canceled`)
}
