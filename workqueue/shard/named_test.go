package shard_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func TestAShardThatIsRemovedAndAddedStartsAgainWithoutACheckpoint(t *testing.T) {
	inFleet(t, 1, shard.Config{Named: true}, func(f *fleet) {
		f.work = func(ctx context.Context, _ string, s *shard.Shard) error {
			last, _ := s.LastCheckpoint(ctx)
			assert.Empty(f, last)
			<-ctx.Done()
			<-time.After(100 * time.Millisecond)
			if err := s.Checkpoint(context.WithoutCancel(ctx), []byte("last")); f.Context().Err() == nil {
				assert.ErrorIs(f, err, shard.ErrNotFound)
			}
			return nil
		}
		f.start(0)
		for range 3 {
			require.NoError(f, f.groups[0].Remove(f.Context(), "acme"))
			require.NoError(f, f.groups[0].Add(f.Context(), "acme"))
			pass(time.Second)
			require.Equal(f, map[string]int{"acme": 1}, f.started())
		}
	})
}

func TestAStaleViewDoesNotDenyThatAShardExists(t *testing.T) {
	inFleet(t, 3, shard.Config{Named: true}, func(f *fleet) {
		ctx, leader := f.Context(), f.Index(f.WaitLeader(f.Context()))
		slow := (leader + 1) % 3
		f.start(leader)
		g, router := f.groups[leader], f.open(slow, f.cfg)
		require.ErrorIs(f, errOf(router.Owner(ctx, "acme")), shard.ErrNotFound)
		f.SetLink(leader, slow, memnet.Rule{Delay: 50 * time.Millisecond})
		for i := range 3 {
			require.NoError(f, g.Add(ctx, fmt.Sprint(i)))
			require.NoError(f, errOf(router.Owner(ctx, fmt.Sprint(i))))
		}
		require.Equal(f, http.StatusNotFound, statusOf(ctx, router, "/acme", nil))
		f.Isolate(slow)
		require.NoError(f, g.Add(ctx, "/acme"))
		require.Equal(f, http.StatusServiceUnavailable, statusOf(ctx, router, "/acme", nil))
	})
}
