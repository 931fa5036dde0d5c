package site_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

func TestALockInAnotherSiteMovesOnlyWhenItsHolderHasStopped(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for name, stop := range map[string]func(*testing.T, *sitetest.Site) error{
		"Leave":       func(t *testing.T, s *sitetest.Site) error { return s.Node(0).Leave(within(t, time.Minute)) },
		"Sites.Close": func(_ *testing.T, s *sitetest.Site) error { return s.Sites(0).Close() },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, f *sitetest.Federation) {
				fra, nyc := f.Add("fra", 1, 1, site.Export{}), f.Add("nyc", 1, 1, sitetest.Everything)
				f.Settle()
				h := must(fra.Sites(0).At("nyc").Mutex("m").Lock(within(t, time.Minute)))(t)
				var stopped atomic.Bool
				context.AfterFunc(h.Context(), func() {
					time.Sleep(700 * time.Millisecond)
					stopped.Store(true)
					_ = h.Unlock(t.Context())
				})

				result := make(chan error, 1)
				go func() { result <- stop(t, fra) }()
				must(nyc.Node(0).Mutex("m").Lock(within(t, 3*time.Second)))(t)
				overlap := !stopped.Load()
				require.NoError(t, <-result)
				time.Sleep(time.Second)
				require.False(t, overlap)
			})
		})
	}
}
