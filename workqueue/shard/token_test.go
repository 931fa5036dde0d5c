package shard_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue/shard"
)

// fenceKeys makes every start of a shard check that its token exceeds those of its keys' earlier owners.
func (f *fleet) fenceKeys() {
	last := map[string]lock.Token{}
	f.work = func(ctx context.Context, _ string, s *shard.Shard) error {
		f.mu.Lock()
		for i := range 64 {
			if key := fmt.Sprint("key", i); s.Owns(key) {
				assert.Greater(f, s.Token(), last[key], "%s in shard %s of %d", key, s.Name(), s.Count())
				last[key] = s.Token()
			}
		}
		f.mu.Unlock()
		return idle(ctx, "", s)
	}
}

// churn gives a shard several further owners.
func (f *fleet) churn(name string) {
	for range 4 {
		require.NoError(f, f.Node(0).Mutex(shard.Prefix+"app%2Ftenants/"+name).Revoke(f.Context(), 0, "test"))
		pass(200 * time.Millisecond)
	}
}

func (f *fleet) resize(count int) {
	require.NoError(f, f.groups[0].Resize(f.Context(), count))
	pass(time.Second)
	require.Len(f, f.placement(), count)
}

func TestTheTokensOfAKeyRiseThroughResizesAndRestores(t *testing.T) {
	inFleet(t, 2, shard.Config{Count: 4, TTL: 3 * time.Second}, func(f *fleet) {
		f.fenceKeys()
		f.start(1)
		f.groups[0] = f.groups[1] // only the node with a prefix role takes part
		var before, after bytes.Buffer
		admin := f.Node(0).Admin()
		require.NoError(f, admin.Snapshot(f.Context(), &before))
		f.churn("3")
		f.resize(2)
		require.NoError(f, admin.Snapshot(f.Context(), &after))
		for _, backup := range []*bytes.Buffer{&after, &before} {
			f.churn("0")
			f.resize(6) // two of these locks are new, or were last held before a restore
			require.Equal(f, f.tokens["5"], f.status().Shards[5].Token)
			require.NoError(f, admin.Restore(f.Context(), backup))
			pass(5 * time.Second)
		}
		f.resize(3)
	}, prefixRole)
}

func TestAnOwnerThatIsSlowToReturnDoesNotHoldUpTheNewTokens(t *testing.T) {
	inFleet(t, 2, shard.Config{Count: 2}, func(f *fleet) {
		f.work = func(ctx context.Context, _ string, s *shard.Shard) error {
			if <-ctx.Done(); s.Index() == 0 {
				<-time.After(5 * time.Second)
			}
			return nil
		}
		ctx, stop := context.WithCancel(f.Context())
		f.run(ctx, 0)
		pass(time.Second)
		stop()
		f.start(1)
		f.started()
		require.NoError(f, f.groups[1].Resize(f.Context(), 3))
		pass(time.Second)
		require.Equal(f, map[string]int{"1": 1}, f.started())
	}, prefixRole)
}

// prefixRole makes n0 the only voter, and limits n1 to the names under "app/".
var prefixRole = nodetest.Configure(func(i int, c *node.Config) {
	c.Authorize = node.Policy{{Nodes: []string{"n0"}, Vote: true}, {Nodes: []string{"n1"}, Write: []string{"app/"}}}
	if c.Expect, c.Join = 0, c.Join[:1]; i == 0 {
		c.Expect = 1
	}
})

func TestTheTokensOfAResizedGroupRiseAfterItIsDeleted(t *testing.T) {
	inFleet(t, 1, shard.Config{Count: 4}, func(f *fleet) {
		f.fenceKeys()
		ctx, stop := context.WithCancel(f.Context())
		result := f.run(ctx, 0)
		pass(time.Second)
		f.churn("3")
		f.resize(2)
		stop()
		require.NoError(f, <-result)
		require.NoError(f, f.groups[0].Delete(f.Context()))
		names, err := shard.Groups(f.Context(), f.Node(0))
		require.NoError(f, err)
		require.Empty(f, names)
		f.start(0)
		f.requireCounts(4)
	})
}
