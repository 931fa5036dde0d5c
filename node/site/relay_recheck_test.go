package site_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestAChangedPolicyEndsWatchesAndWaitsInOtherSites(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		path := filepath.Join(t.TempDir(), "policy.yaml")
		allow := func(names string) {
			text := "roles: {core: {nodes: n0, vote: true}, app: {nodes: n1, sites: nyc, submit: q, write: " + names + "}}"
			require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		}
		allow("[kept*, lost*]")
		fra := f.Add("fra", 2, 1, sitetest.Everything, oneVoter(false), nodetest.Configure(func(_ int, c *node.Config) { c.Authorize = node.PolicyFile(path) }))
		owner := f.Add("nyc", 1, 1, sitetest.Everything).Node(0)
		ctx, nyc := within(t, time.Minute), fra.Sites(1).At("nyc")
		must(must(workqueue.Open[int](nyc, "q", workqueue.Config{}))(t).Submit(ctx, 1))(t)
		ended := map[string]chan error{"kept": make(chan error, 2), "lost": make(chan error, 2)}
		for name, result := range ended {
			must(owner.Mutex(name).Lock(ctx))(t)
			go func() { result <- errOf(nyc.Mutex(name).Lock(ctx)) }()
			go func() {
				for _, err := range nyc.KV("").Watch(ctx, name) {
					if err != nil {
						result <- err
					}
				}
			}()
		}
		time.Sleep(3 * time.Second)
		require.Empty(t, ended["lost"])
		allow("[kept*]")
		time.Sleep(2 * time.Second)
		require.Empty(t, ended["kept"])
		require.Len(t, ended["lost"], 2)
		for range 2 {
			require.ErrorIs(t, <-ended["lost"], consensus.ErrDenied)
		}
	})
}
