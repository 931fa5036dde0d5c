package site_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestALockInAnotherSiteOutlastsBulkDataInBothDirections(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, remote := pair(f, site.Export{Write: []string{site.All}})
		slow := memnet.Rule{Delay: 20 * time.Millisecond, Rate: 200_000}
		f.SetLink(fra.Cluster, nyc.Cluster, slow)
		f.SetLink(nyc.Cluster, fra.Cluster, slow)
		kept := must(remote.Mutex("kept").Lock(t.Context()))(t)
		guard := must(remote.Mutex("guard").Lock(t.Context()))(t)
		var wg sync.WaitGroup
		const values = 20
		for i := range values {
			wg.Go(func() {
				assert.NoError(t, errOf(remote.KV("").Put(t.Context(), fmt.Sprint(i), make([]byte, 128<<10), kv.Guard(guard))))
			})
		}
		time.Sleep(time.Second)
		other := must(remote.Mutex("other").Lock(within(t, 3*time.Second)))(t)
		require.NoError(t, other.Unlock(within(t, 3*time.Second)))
		wg.Wait()
		for i := range values {
			wg.Go(func() { assert.NoError(t, errOf(remote.KV("").Get(t.Context(), fmt.Sprint(i)))) })
		}
		wg.Wait()
		require.NoError(t, context.Cause(kept.Context()))
	})
}
