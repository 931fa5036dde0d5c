package nodetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

func TestDoctorReportsAMirrorThatRefusesUntilItsCopyIsDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, f := t.Context(), sitetest.New(t)
		fra, nyc := f.Add("fra", 1, 1, site.Export{}), f.Add("nyc", 1, 1, sitetest.Everything)
		require.NoError(t, errorOf(nyc.Node(0).KV("config/").Put(ctx, "k", nil)))
		sites := fra.Sites(0)
		go func() { assert.NoError(t, sites.Mirror(ctx, "nyc", "config/", "copy/")) }()
		time.Sleep(10 * time.Second)
		nyc.Crash(0)
		f.Add("nyc", 1, 1, sitetest.Everything)
		time.Sleep(30 * time.Second)
		require.Contains(t, diagnosed(t, fra.Node(0)), "error mirror_refused")

		require.NoError(t, errorOf(fra.Node(0).KV("copy/").Delete(ctx, "k")))
		time.Sleep(10 * time.Second)
		require.NotContains(t, diagnosed(t, fra.Node(0)), "mirror")
	})
}
