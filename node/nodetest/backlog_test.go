package nodetest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestALargeSessionEndsAtOnceAndItsCleanupOutlivesTheLeader(t *testing.T) {
	const keys = 1000
	synctest.Test(t, func(t *testing.T) {
		c, ctx := nodetest.New(t, 4, nodetest.Links(memnet.Rule{Delay: 5 * time.Millisecond})), t.Context()
		leader := c.Index(c.WaitLeader(ctx))
		owner, heir, watcher := c.Node((leader+1)%4), c.Node((leader+2)%4), c.Node((leader+3)%4)
		require.NoError(t, owner.Admin().SetLimit(ctx, node.LimitCleanupBatch, 10))
		s, err := owner.Session(ctx, time.Minute)
		require.NoError(t, err)
		var rev kv.Rev
		var names []string
		for i := range keys {
			names = append(names, fmt.Sprintf("%04d", i))
		}
		for i := 0; i < keys; i += 100 {
			rev, err = owner.KV("e/").Txn(ctx, func(tx *kv.Tx) error {
				for _, name := range names[i : i+100] {
					tx.Put(name, nil, kv.Ephemeral(s))
				}
				return nil
			})
			require.NoError(t, err)
		}
		_, err = owner.Mutex("m").Lock(ctx, lock.WithSession(s))
		require.NoError(t, err)
		granted := make(chan error, 1)
		go func() { _, err := heir.Mutex("m").Lock(ctx); granted <- err }()
		time.Sleep(time.Second)

		require.NoError(t, s.Close(ctx))
		require.NoError(t, <-granted)
		_, err = heir.KV("e/").Get(ctx, names[keys-1])
		require.ErrorIs(t, err, kv.ErrNotFound)
		short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		for e, err := range heir.KV("e/").Scan(short, "09", kv.Stale(time.Hour)) {
			require.ErrorIs(t, err, context.DeadlineExceeded, "the scan has %q", e.Key)
		}
		require.Greater(t, limitUsage(t, heir, node.LimitKeys).Used, int64(keys/2), "the lock waited for the keys")

		c.Crash(leader)
		for e, err := range heir.KV("e/").Scan(ctx, "") {
			require.Fail(t, "the scan is not empty", "%q, %v", e.Key, err)
		}
		var deleted []string
		for change, err := range watcher.KV("e/").Watch(ctx, "", kv.From(rev)) {
			require.NoError(t, err)
			if change.Kind == kv.Synced {
				break
			}
			require.True(t, change.Kind == kv.Delete && change.Expired)
			deleted = append(deleted, change.Entry.Key)
		}
		require.Equal(t, names, deleted)
	})
}
