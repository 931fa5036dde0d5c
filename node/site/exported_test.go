package site_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
	"github.com/clatter-go/clatter/workqueue"
)

func firstErr[T any](all iter.Seq2[T, error]) error {
	for _, err := range all {
		return err
	}
	return nil
}

// remoteUses calls everything that a Remote offers on one name. The reads of keys come first.
func remoteUses(t *testing.T, r *site.Remote, name string) (reads, writes map[string]error) {
	ctx, keys := within(t, 30*time.Second), r.KV("")
	q := must(workqueue.Open[int](r, name, workqueue.Config{}))(t)
	reads = map[string]error{
		"get":      errOf(keys.Get(ctx, name)),
		"scan":     firstErr(keys.Scan(ctx, name)),
		"children": firstErr(keys.Children(ctx, name)),
		"watch":    firstErr(keys.Watch(ctx, name, kv.From(0))),
		"one key":  firstErr(keys.WatchKey(ctx, name)),
		"ttl":      errOf(keys.TTL(ctx, name)),
	}
	for _, use := range []string{"get", "ttl"} {
		if errors.Is(reads[use], kv.ErrNotFound) {
			reads[use] = nil
		}
	}
	id, err := q.Submit(ctx, 1)
	if err != nil {
		id = "d1"
	}
	return reads, map[string]error{
		"put":    errOf(keys.Put(ctx, name, nil)),
		"keep":   errOf(keys.Put(ctx, name, nil, kv.KeepTTL())),
		"delete": errOf(keys.Delete(ctx, name)),
		"append": errOf(keys.Append(ctx, name+"/", nil)),
		"txn": errOf(keys.Txn(ctx, func(tx *kv.Tx) error {
			tx.Put("rw/also", nil)
			tx.Put(name, nil)
			return nil
		})),
		"lock":     errOf(r.Mutex(name).Lock(ctx)),
		"campaign": errOf(r.Election(name).Campaign(ctx, nil)),
		"leader":   errOf(r.Election(name).Leader(ctx)),
		"add":      errOf(r.Counter(name).Add(ctx, 1)),
		"submit":   err,
		"cancel":   q.Cancel(ctx, id, ""),
		"wait":     errOf(q.Wait(ctx, id)),
	}
}

func assertAll(t *testing.T, name string, want error, results map[string]error) {
	t.Helper()
	for use, err := range results {
		assert.ErrorIs(t, err, want, "%s of %s", use, name)
	}
}

func TestNothingIsExportedByDefault(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		_, nyc, remote := pair(f, site.Export{})
		reads, writes := remoteUses(t, remote, "x")
		assertAll(t, "x", site.ErrNotExported, reads)
		assertAll(t, "x", site.ErrNotExported, writes)
		require.ErrorContains(t, writes["put"], `not exported by site nyc: write of key "x" is outside its Export.Write`)
		require.ErrorIs(t, errOf(remote.Services().Lookup(within(t, time.Second), site.GatewayService)), site.ErrNotExported)
		require.Empty(t, must(remote.Services().Names(t.Context()))(t))
		stats, _ := site.GatewayStats(nyc.Node(0))
		require.GreaterOrEqual(t, stats.Refused, uint64(len(reads)+len(writes)))
	})
}

func TestExportAllowsItsNamesAndNoOthers(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		_, nyc, remote := pair(f, site.Export{Read: []string{"ro/"}, Write: []string{"rw/"}, Queues: []string{"rw/x"}})
		for name, want := range map[string][2]error{"rw/x": {}, "ro/x": {nil, site.ErrNotExported}, "r": {site.ErrNotExported, site.ErrNotExported}} {
			reads, writes := remoteUses(t, remote, name)
			assertAll(t, name, want[0], reads)
			assertAll(t, name, want[1], writes)
		}
		ctx := within(t, time.Minute)
		hidden := must(must(workqueue.Open[int](nyc.Node(0), "rw/x2", workqueue.Config{}))(t).Submit(ctx, 1))(t)
		q := must(workqueue.Open[int](remote, "rw/x", workqueue.Config{}))(t)
		require.ErrorIs(t, errOf(q.Submit(ctx, 1, workqueue.After(hidden))), site.ErrNotExported)
		must(q.Submit(ctx, 2, workqueue.After(must(q.Submit(ctx, 1))(t))))(t)
		require.ErrorIs(t, q.Cancel(ctx, hidden, ""), workqueue.ErrNotFound)
	})
}

func TestAnotherSiteTouchesAndDeletesOnlyKeysThatItMayWrite(t *testing.T) {
	testsize.Medium(t)
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		_, nyc, remote := pair(f, site.Export{Read: []string{"ro/"}, Write: []string{"rw/"}})
		ctx, keys := within(t, time.Minute), remote.KV("")
		for _, key := range []string{"ro/k", "rw/k", "rw/k2"} {
			must(nyc.Node(0).KV("").Put(ctx, key, nil))(t)
		}
		require.ErrorIs(t, errOf(keys.Touch(ctx, "ro/k", kv.TTL(time.Hour))), site.ErrNotExported)
		require.ErrorIs(t, errOf(keys.DeletePrefix(ctx, "ro/")), site.ErrNotExported)
		must(keys.Touch(ctx, "rw/k", kv.TTL(time.Hour)))(t)
		must(keys.Put(ctx, "rw/k", nil, kv.KeepTTL()))(t)
		require.InDelta(t, 60, must(keys.TTL(ctx, "rw/k"))(t).Minutes(), 1)
		require.Equal(t, 2, must(keys.DeletePrefix(ctx, "rw/"))(t))
	})
}

func TestAdministrationIsNeverExported(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		_, nyc, remote := pair(f, sitetest.Everything)
		ctx := within(t, time.Minute)
		hold := must(nyc.Node(0).Mutex("m").Lock(ctx))(t)
		q := must(workqueue.Open[int](remote, "q", workqueue.Config{}))(t)
		limited := must(workqueue.Open[int](remote, "limited", workqueue.Config{Concurrency: 1}))(t)
		assertAll(t, "everything", site.ErrNotExported, map[string]error{
			"revoke":   remote.Mutex("m").Revoke(ctx, 0, "test"),
			"compact":  remote.KV("").Compact(ctx, 2),
			"pause":    q.Pause(ctx),
			"purge":    errOf(q.Purge(ctx, workqueue.Filter{States: []string{"dead"}})),
			"list":     firstErr(q.List(ctx, workqueue.Filter{})),
			"settings": errOf(limited.Submit(ctx, 1)),
		})
		require.True(t, hold.Valid())
		assertAll(t, "everything", consensus.ErrInvalid, map[string]error{
			"handle":   q.Handle(ctx, func(context.Context, *workqueue.Task[int]) error { return nil }, workqueue.Workers{}),
			"reserve":  errOf(q.Reserve(ctx, time.Second)),
			"volatile": errOf(workqueue.Open[int](remote, "v", workqueue.Config{Mode: workqueue.Volatile})),
			"register": errOf(remote.Services().Register(ctx, service.Instance{Name: "a", Addr: "127.0.0.1:1"})),
		})
	})
}

func TestTheListOfServicesShowsOnlyExportedOnesAcrossPages(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		_, nyc, remote := pair(f, site.Export{Services: []string{"a", "m", "z"}})
		ctx := within(t, time.Minute)
		for _, name := range []string{"a", "m-hidden", "m", "x-hidden"} {
			for batch := range 6 {
				must(nyc.Node(0).KV(service.Prefix).Txn(ctx, func(tx *kv.Tx) error {
					for i := range 100 {
						tx.Put(fmt.Sprint(name, "/n/", batch, ".", i), nil)
					}
					return nil
				}))(t)
			}
		}
		seen := map[string]int{}
		for c, err := range remote.KV(service.Prefix).Watch(ctx, "") {
			require.NoError(t, err)
			if c.Kind == kv.Synced && seen["synced"] == 0 {
				seen["synced"]++
				must(nyc.Node(0).KV(service.Prefix).Put(ctx, "hidden/n/1", nil))(t)
				must(nyc.Node(0).KV(service.Prefix).Put(ctx, "z/n/1", nil))(t)
			} else if c.Kind != kv.Synced {
				seen[c.Entry.Key[:2]]++
			}
			if c.Kind == kv.Put {
				break
			}
		}
		require.Equal(t, map[string]int{"a/": 600, "m/": 600, "z/": 1, "synced": 1}, seen)
	})
}

func TestARestrictedNodeGetsNoMoreThroughAGatewayThanItsPolicyGives(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		policy := node.Policy{
			{Nodes: []string{"n0"}, Vote: true},
			{Nodes: []string{"n1"}, Write: []string{"rw/"}, Read: []string{"ro/"}, Sites: []string{"nyc"}},
			{Nodes: []string{"n1"}, Write: []string{"here/"}},
		}
		restricted := nodetest.Configure(func(i int, c *node.Config) {
			if c.Authorize, c.FoundAlone, c.Expect = policy, true, 1; i > 0 {
				c.Expect, c.NonVoter = 0, true
			}
		})
		fra, _ := f.Add("fra", 2, 1, sitetest.Everything, restricted), f.Add("nyc", 1, 1, sitetest.Everything, restricted)
		denied := consensus.ErrDenied
		for _, c := range []struct {
			site, name  string
			read, write error
		}{{"nyc", "rw/x", nil, nil}, {"nyc", "ro/x", nil, denied}, {"nyc", "here/x", denied, denied}, {"fra", "here/x", nil, nil}, {"fra", "x", denied, denied}} {
			reads, writes := remoteUses(t, fra.Sites(1).At(c.site), c.name)
			if c.name == "ro/x" { // the policy counts these as reads
				delete(writes, "leader")
				delete(writes, "wait")
			}
			assertAll(t, c.site+" "+c.name, c.read, reads)
			assertAll(t, c.site+" "+c.name, c.write, writes)
		}
		ctx := within(t, time.Minute)
		hidden := must(must(workqueue.Open[int](fra.Sites(0).At("nyc"), "payroll", workqueue.Config{}))(t).Submit(ctx, 1))(t)
		q := must(workqueue.Open[int](fra.Sites(1).At("nyc"), "rw/x", workqueue.Config{}))(t)
		require.ErrorIs(t, errOf(q.Submit(ctx, 1, workqueue.After(hidden))), denied)
		must(q.Submit(ctx, 2, workqueue.After(must(q.Submit(ctx, 1))(t))))(t)
		var refusal *consensus.DeniedError
		require.ErrorAs(t, errOf(fra.Sites(1).At("nyc").KV("").Put(t.Context(), "x", nil)), &refusal)
		require.Equal(t, []string{"n1", "nyc", "x"}, []string{refusal.Node, refusal.Site, refusal.Name})
		require.ErrorIs(t, site.Serve(within(t, time.Second), fra.Node(1), fra.Config(1)), denied, "it cannot be a gateway either")
	})
}
