package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
)

func TestWhoAsksIsToldOfTheLineAndOfLosses(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(short))
		for i := range 3 {
			go c.Node(i).Mutex("m").Lock(context.Background())
			go c.Node(i).Election("e").Campaign(context.Background(), nil, election.WithPreference(uint32(i)))
			time.Sleep(time.Second) // one after the other
		}
		n := c.Node(1)
		_, err := n.Mutex("m").TryLock(t.Context())
		var locked *lock.LockedError
		require.ErrorAs(t, err, &locked)
		require.Equal(t, 2, locked.Waiters)
		line, err := n.Election("e").Candidates(t.Context())
		require.NoError(t, err)
		require.Equal(t, []string{"n0", "n2", "n1"}, nodes(line), "who leads, and then by preference")

		require.NoError(t, c.Node(0).Admin().Transfer(t.Context(), "n1")) // no election is to cost others their sessions
		c.Crash(0)
		time.Sleep(10 * time.Second)
		require.Equal(t, 1, gather(t, n.Admin().Holds(t.Context(), "m"))[0].Usage.Lost)
		require.Equal(t, 1, gather(t, n.Admin().Elections(t.Context(), "e"))[0].Lost)
	})
}

func TestAWatcherIsToldWhichKeysWentByThemselves(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		s, err := c.Node(0).Session(t.Context(), 5*time.Second)
		require.NoError(t, err)
		k := c.Node(0).KV("")
		for key, o := range map[string]kv.PutOption{"ephemeral": kv.Ephemeral(s), "timed": kv.TTL(time.Second), "deleted": kv.Ephemeral(s)} {
			_, err = k.Put(t.Context(), key, nil, o)
			require.NoError(t, err)
		}
		_, err = k.Delete(t.Context(), "deleted")
		require.NoError(t, err)
		c.Crash(0)
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		expired := map[string]bool{}
		for ch := range c.Node(1).KV("").Watch(ctx, "", kv.From(0)) {
			if ch.Kind == kv.Delete {
				expired[ch.Entry.Key] = ch.Expired
			}
		}
		require.Equal(t, map[string]bool{"ephemeral": true, "timed": true, "deleted": false}, expired)
	})
}
