package ui

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

func TestSitesShowACutAndAStaleMirror(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := sitetest.New(t)
		fra, nyc := f.Add("fra", 1, 1, site.Export{}), f.Add("nyc", 1, 1, sitetest.Everything)
		remote := fra.Sites(0).At("nyc")
		go func() { _ = remote.Mirror(t.Context(), "config/", "copy/") }() // it ends with the test
		time.Sleep(10 * time.Second)
		c := newClient(t, fra.Node(0), Config{})
		v := read[sitesView](c, "sites")
		require.True(t, v.Sites[0].Local && v.Sites[1].Reachable)
		require.True(t, v.Mirrors.Rows[0].Synced && !v.Mirrors.Rows[0].Stale)
		require.Empty(t, read[sitesView](c, "sites?after=copy/").Mirrors.Rows)

		f.Cut(fra.Cluster, nyc.Cluster)
		time.Sleep(20 * time.Second)
		v = read[sitesView](c, "sites")
		require.False(t, v.Sites[1].Reachable)
		require.True(t, v.Mirrors.Rows[0].Stale)
	})
}
