package site_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/workqueue"
)

// bubble runs a test in fake time, which also fails it if a goroutine is left over.
func bubble(t *testing.T, test func(t *testing.T, f *sitetest.Federation)) {
	synctest.Test(t, func(t *testing.T) { test(t, sitetest.New(t)) })
}

// pair starts two sites of one node each, and returns nyc as fra sees it.
func pair(f *sitetest.Federation, export site.Export) (fra, nyc *sitetest.Site, remote *site.Remote) {
	fra, nyc = f.Add("fra", 1, 1, site.Export{}), f.Add("nyc", 1, 1, export)
	f.Settle()
	return fra, nyc, fra.Sites(0).At("nyc")
}

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// until polls cond in fake time, and returns how long it took to hold.
func until(t testing.TB, limit time.Duration, what string, cond func() bool) time.Duration {
	t.Helper()
	began := time.Now()
	for !cond() {
		if time.Since(began) > limit {
			t.Fatalf("not within %v: %s", limit, what)
		}
		time.Sleep(50 * time.Millisecond)
	}
	return time.Since(began)
}

func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		require.NoError(t, err)
		return v
	}
}

func errOf[T any](_ T, err error) error { return err }

func TestEveryPrimitiveWorksInAnotherSite(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra := f.Add("fra", 2, 1, site.Export{})
		nyc := f.Add("nyc", 2, 1, site.Export{Write: []string{"shared/"}, Queues: []string{"mail"}, Services: []string{"Orders"}})
		ctx, there, r := within(t, time.Minute), nyc.Node(1), fra.Sites(1).At(" NYC ")
		require.Same(t, r, fra.Sites(1).At("nyc"))

		must(r.KV("shared/").Put(ctx, "k", []byte("v")))(t)
		require.Equal(t, "v", string(must(there.KV("").Get(ctx, "shared/k"))(t).Value))
		require.Equal(t, "v", string(must(r.KV("").Get(ctx, "shared/k", kv.Stale(time.Minute)))(t).Value))
		require.ErrorIs(t, errOf(fra.Node(1).KV("").Get(ctx, "shared/k")), kv.ErrNotFound)

		require.EqualValues(t, 2, must(r.Counter("shared/n").Add(ctx, 2))(t))
		require.EqualValues(t, 5, must(there.Counter("shared/n").Add(ctx, 3))(t))

		local := must(there.Mutex("shared/m").Lock(ctx))(t)
		require.ErrorIs(t, errOf(r.Mutex("shared/m").TryLock(ctx)), lock.ErrLocked)
		time.AfterFunc(time.Second, func() { _ = local.Unlock(ctx) })
		began := time.Now()
		hold := must(r.Mutex("shared/m").Lock(ctx))(t)
		require.Less(t, time.Since(began), 1100*time.Millisecond, "the grant is pushed")
		require.Equal(t, local.Token()+1, hold.Token())

		must(r.Election("shared/e").Campaign(ctx, []byte("me")))(t)
		require.Equal(t, "fra/n1", must(there.Election("shared/e").Leader(ctx))(t).Node)

		workers := must(workqueue.Open[string](there, "mail", workqueue.Config{}))(t)
		go func() {
			_ = workers.Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return nil }, workqueue.Workers{N: 1})
		}()
		q := must(workqueue.Open[string](r, "mail", workqueue.Config{}))(t)
		require.Equal(t, "done", must(q.Wait(ctx, must(q.Submit(ctx, "hello"))(t)))(t).State)
		later := must(q.Submit(ctx, "later", workqueue.Delay(time.Hour)))(t)
		require.NoError(t, q.Cancel(ctx, later, "not needed"))
		require.Equal(t, "cancelled", must(q.Wait(ctx, later))(t).State)

		catalog := service.Open(there, service.Config{})
		must(catalog.Register(ctx, service.Instance{Name: "orders", Addr: "127.0.0.1:80"}))(t)
		require.Equal(t, "nyc", must(r.Services().Lookup(ctx, "orders"))(t)[0].Site)

		list := must(fra.Sites(1).List(ctx))(t)
		require.Len(t, list, 2)
		require.Equal(t, site.Info{Name: "fra", Gateways: []string{"n0"}, Reachable: true, Local: true}, list[0])
		require.InDelta(t, 80*time.Millisecond, list[1].RTT, float64(2*time.Millisecond))

		require.NoError(t, fra.Sites(1).Close())
		require.False(t, hold.Valid())
		must(there.Mutex("shared/m").TryLock(ctx))(t)
		require.ErrorIs(t, errOf(r.KV("").Get(ctx, "shared/k")), consensus.ErrClosed)
		require.ErrorIs(t, errOf(fra.Sites(1).At("sfo").KV("").Get(ctx, "k")), consensus.ErrClosed)
	})
}
