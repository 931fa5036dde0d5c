package site_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

func TestClosingANodeFreesTheLocksThatItRetainsInAnotherSite(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc := f.Add("fra", 2, 1, site.Export{}), f.Add("nyc", 1, 1, site.Export{Write: []string{"m"}})
		f.Settle()
		for _, i := range []int{1, 0} { // node 0 is the gateway
			h := must(fra.Sites(i).At("nyc").Mutex("m").Lock(within(t, time.Minute), lock.Retain(time.Minute)))(t)
			require.NoError(t, h.Unlock(t.Context()))
			require.NoError(t, fra.Node(i).Close())
			require.Empty(t, must(nyc.Node(0).Mutex("m").Info(t.Context()))(t).Holders, "node %d", i)
		}
	})
}
