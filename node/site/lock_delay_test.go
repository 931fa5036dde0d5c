package site_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

// A site's clock stands still without a quorum, so it keeps the sessions that have expired for
// their remote owner, and would accept a release.
func TestUnlockingALostLockInAnotherSiteDoesNotSkipItsDelay(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		const delay = 30 * time.Second
		fra, nyc := f.Add("fra", 1, 1, site.Export{}), f.Add("nyc", 3, 1, sitetest.Everything)
		f.Settle()
		ctx, holds := within(t, 3*time.Minute), map[string]*lock.Hold{}
		for name, opts := range map[string][]lock.Option{
			"plain":    nil,
			"own":      {lock.WithTTL(15 * time.Second)},
			"retained": {lock.Retain(time.Minute)},
		} {
			holds[name] = must(fra.Sites(0).At("nyc").Mutex(name).Lock(ctx, append(opts, lock.WithLockDelay(delay))...))(t)
		}

		nyc.Partition([]int{0}, []int{1}, []int{2})
		for _, h := range holds {
			<-h.Context().Done()
			require.ErrorIs(t, context.Cause(h.Context()), lock.ErrLost)
		}
		lost := time.Now()
		nyc.Heal()
		var wg sync.WaitGroup
		for name, h := range holds {
			wg.Go(func() {
				assert.NoError(t, h.Unlock(ctx), name)
				assert.NoError(t, errOf(nyc.Node(1).Mutex(name).Lock(ctx)), name)
				assert.GreaterOrEqual(t, time.Since(lost), delay, name)
			})
		}
		wg.Wait()
	})
}
