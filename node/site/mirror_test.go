package site_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

var exportSource = site.Export{Read: []string{"src/"}}

// startMirror mirrors src/ until stop is called or the test ends, which must be what ends it.
func startMirror(t testing.TB, r *site.Remote, to string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- r.Mirror(ctx, "src/", to) }()
	stop = sync.OnceFunc(func() { cancel(); assert.NoError(t, <-done) })
	t.Cleanup(stop)
	return stop
}

// awaitMirror waits until the copy is synced at rev or later.
func awaitMirror(t testing.TB, r *site.Remote, to string, rev kv.Rev) {
	t.Helper()
	until(t, time.Minute, "the mirror catches up", func() bool {
		s, _ := r.Mirrored(t.Context(), to) // it is not found at first
		return s.Synced && s.Rev >= rev
	})
}

// keysOf returns the keys below prefix, with long values shortened.
func keysOf(t testing.TB, n *node.Node, prefix string) map[string]string {
	t.Helper()
	keys := map[string]string{}
	for e, err := range n.KV(prefix).Scan(t.Context(), "") {
		require.NoError(t, err)
		keys[e.Key] = shortened(e.Value)
	}
	return keys
}

func shortened(value []byte) string {
	if len(value) > 32 {
		return fmt.Sprintf("%s... (%d bytes)", value[:8], len(value))
	}
	return string(value)
}

// putAll sets the keys name0, name1, ... in one transaction.
func putAll(t testing.TB, keys *kv.KV, name string, count int, value string, opts ...kv.PutOption) kv.Rev {
	return must(keys.Txn(t.Context(), func(tx *kv.Tx) error {
		for i := range count {
			tx.Put(fmt.Sprint(name, i), []byte(value), opts...)
		}
		return nil
	}))(t)
}

func TestAMirrorIsReadableDuringACutAndCatchesUp(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		ctx, source := t.Context(), nyc.Node(0).KV("src/")
		require.ErrorIs(t, errOf(r.Mirrored(ctx, "copy/")), kv.ErrNotFound)
		putAll(t, nyc.Node(0).KV("private/"), "k", 1, "v")
		putAll(t, source, "k", 2, "1")
		rev := must(source.Put(ctx, "brief", nil, kv.TTL(20*time.Second)))(t)
		startMirror(t, r, "copy/")
		awaitMirror(t, r, "copy/", rev)

		time.Sleep(time.Second)
		putAll(t, source, "k", 1, "2")
		time.Sleep(50 * time.Millisecond) // half a round trip, and a commit
		before := map[string]string{"k0": "2", "k1": "1", "brief": ""}
		require.Equal(t, before, keysOf(t, fra.Node(0), "copy/"))
		time.Sleep(10 * time.Second)
		require.WithinDuration(t, time.Now(), must(r.Mirrored(ctx, "copy/"))(t).Heard, 5*time.Second, "an idle source is heard")

		f.Cut(fra.Cluster, nyc.Cluster)
		rev = must(source.Delete(ctx, "k1"))(t)
		time.Sleep(40 * time.Second)
		delete(before, "brief")
		require.Equal(t, before, keysOf(t, fra.Node(0), "copy/"))
		status := must(r.Mirrored(ctx, "copy/"))(t)
		require.True(t, status.Synced && status.Stale())
		require.Equal(t, []site.MirrorInfo{{Site: "nyc", From: "src/", To: "copy/", MirrorStatus: status}}, must(fra.Sites(0).Mirrors(ctx))(t))

		f.Heal()
		awaitMirror(t, r, "copy/", rev+1)
		require.Equal(t, map[string]string{"k0": "2"}, keysOf(t, fra.Node(0), "copy/"))
		require.False(t, must(r.Mirrored(ctx, "copy/"))(t).Stale())
	})
}

func TestAnotherNodeContinuesAMirrorAndEachChangeIsCopiedOnce(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc := f.Add("fra", 3, 3, site.Export{}), f.Add("nyc", 1, 1, exportSource)
		ctx, source := t.Context(), nyc.Node(0).KV("src/")
		first, second := fra.Sites(0).At("nyc"), fra.Sites(1).At("nyc")
		startMirror(t, first, "copy/")
		awaitMirror(t, first, "copy/", 0)
		startMirror(t, second, "copy/")
		began := must(fra.Node(2).KV("").Put(ctx, "mark", nil))(t)

		var want []string
		var rev kv.Rev
		for i := range 60 {
			switch i {
			case 10:
				fra.Isolate(0) // its last writes may arrive after it has lost the leadership
			case 50:
				fra.Heal()
			}
			rev, want = putAll(t, source, "k", 2, fmt.Sprint(i)), append(want, fmt.Sprint(i), fmt.Sprint(i))
			time.Sleep(500 * time.Millisecond)
		}
		awaitMirror(t, second, "copy/", rev)
		require.Equal(t, "n1", must(fra.Node(2).Election(site.MirrorPrefix+"copy/").Leader(ctx))(t).Node)

		var got []string
		for c, err := range fra.Node(2).KV("copy/").Watch(ctx, "", kv.From(began)) {
			require.NoError(t, err)
			if c.Kind == kv.Synced {
				break
			}
			require.False(t, c.Last && c.Entry.Key == "k0", "a transaction was split")
			got = append(got, string(c.Entry.Value))
		}
		require.Equal(t, want, got)
	})
}

func TestAMirrorKeepsItsCopyWhenTheSourceIsBootstrappedAgain(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		ctx, done := within(t, 10*time.Minute), make(chan error)
		rev := putAll(t, nyc.Node(0).KV("src/"), "old", 1, "v")
		go func() { done <- r.Mirror(ctx, "src/", "copy/") }()
		awaitMirror(t, r, "copy/", rev)

		nyc.Crash(0)
		time.Sleep(10 * time.Second)
		source := f.Add("nyc", 1, 1, exportSource).Node(0).KV("src/")
		rev = putAll(t, source, "new", 20, "v") // it has passed the cursor's revision
		require.ErrorIs(t, <-done, site.ErrSiteChanged)

		r = fra.Sites(0).At("nyc")
		err := r.Mirror(ctx, "src/", "copy/")
		require.ErrorIs(t, err, site.ErrSiteChanged)
		require.ErrorContains(t, err, "mirror into a new prefix")
		require.Equal(t, map[string]string{"old0": "v"}, keysOf(t, fra.Node(0), "copy/"))

		startMirror(t, r, "fresh/")
		awaitMirror(t, r, "fresh/", rev)
		require.Len(t, keysOf(t, fra.Node(0), "fresh/"), 20)
	})
}

func TestAMirrorFollowsItsSourceThroughARestore(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		ctx, source := t.Context(), nyc.Node(0).KV("src/")
		putAll(t, source, "k", 1, "saved")
		var backup bytes.Buffer
		require.NoError(t, nyc.Node(0).Admin().Snapshot(ctx, &backup))
		startMirror(t, r, "copy/")
		awaitMirror(t, r, "copy/", putAll(t, source, "k", 2, "later"))

		require.NoError(t, nyc.Node(0).Admin().Restore(ctx, &backup))
		awaitMirror(t, r, "copy/", must(source.Get(ctx, "k0"))(t).Rev)
		require.Equal(t, map[string]string{"k0": "saved"}, keysOf(t, fra.Node(0), "copy/"))
	})
}

func TestAMirrorWaitsUntilANewClusterIsRestored(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		ctx, sites := t.Context(), fra.Sites(0)
		putAll(t, nyc.Node(0).KV("src/"), "k", 1, "saved")
		go func() { assert.NoError(t, sites.Mirror(ctx, "nyc", "src/", "copy/")) }()
		awaitMirror(t, r, "copy/", putAll(t, nyc.Node(0).KV("src/"), "k", 2, "later"))
		var backup bytes.Buffer
		require.NoError(t, nyc.Node(0).Admin().Snapshot(ctx, &backup))

		nyc.Crash(0)
		successor := f.Add("nyc", 1, 1, exportSource).Node(0)
		time.Sleep(20 * time.Second)
		require.Len(t, keysOf(t, fra.Node(0), "copy/"), 2)
		require.NoError(t, successor.Admin().Restore(ctx, &backup))
		awaitMirror(t, r, "copy/", putAll(t, successor.KV("src/"), "new", 1, "v"))
		require.Equal(t, map[string]string{"k0": "later", "k1": "later", "new0": "v"}, keysOf(t, fra.Node(0), "copy/"))
	})
}

func TestAMirrorRefusesWhatWouldLoseKeys(t *testing.T) {
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		ctx, local := within(t, time.Minute), fra.Node(0).KV("")
		putAll(t, local, "own/k", 1, "v")
		must(local.Put(ctx, site.MirrorPrefix+"damaged/", []byte("{")))(t)
		stop := startMirror(t, r, "a/b/")
		awaitMirror(t, r, "a/b/", 0)
		stop()

		for _, c := range []struct{ from, to, want string }{
			{"", "copy/", `to copy every key, give "*"`},
			{"src/", "", `must end in "/"`},
			{"src/", "copy", `must end in "/"`},
			{"src/", "clatter.service/", `must not begin with "clatter."`},
			{"src/", "\n/", "control characters"},
			{"src/\xff", "copy/", "UTF-8"},
			{"src/", "own/", `such as "own/k0"`},
			{"src/other/", "a/b/", `"a/b/" already mirrors "src/" of site nyc`},
			{"src/", "a/", "already mirrors"},
			{"src/", "a/b/c/", "already mirrors"},
			{"src/", "damaged/", "not the status of a mirror"},
		} {
			err := r.Mirror(ctx, c.from, c.to)
			require.ErrorIs(t, err, consensus.ErrInvalid, c)
			require.ErrorContains(t, err, c.want)
		}
		require.ErrorIs(t, r.Mirror(ctx, "private/", "copy/"), site.ErrNotExported)
		require.ErrorIs(t, errOf(fra.Sites(0).At("sfo").Mirrored(ctx, "a/b/")), consensus.ErrInvalid)
		require.ErrorIs(t, site.Open(nil).At("nyc").Mirror(ctx, "src/", "copy/"), consensus.ErrInvalid)
		require.ErrorIs(t, errOf(site.Open(nil).At("nyc").Mirrored(ctx, "copy/")), consensus.ErrInvalid)
		require.Len(t, must(fra.Sites(0).Mirrors(ctx))(t), 1)
		require.Len(t, keysOf(t, fra.Node(0), "own/"), 1)

		done := make(chan error)
		go func() { done <- r.Mirror(ctx, "src/", "longer/") }()
		awaitMirror(t, r, "longer/", 0)
		long := "src/" + strings.Repeat("k", kv.MaxKey-len("src/"))
		must(nyc.Node(0).KV("").Put(ctx, long, nil))(t)
		require.ErrorContains(t, <-done, "use a shorter local prefix")
		rev := must(nyc.Node(0).KV("").Delete(ctx, long))(t)
		go func() { done <- r.Mirror(ctx, "src/", "longer/") }()
		awaitMirror(t, r, "longer/", rev)

		require.NoError(t, fra.Sites(0).Close())
		require.ErrorIs(t, <-done, consensus.ErrClosed)
	})
}

func TestAMirrorWaitsForRoomInAFullStore(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc, r := pair(f, exportSource)
		require.NoError(t, fra.Node(0).Admin().SetLimit(t.Context(), node.LimitKeys, 5))
		startMirror(t, r, "copy/")
		awaitMirror(t, r, "copy/", 0)
		rev := putAll(t, nyc.Node(0).KV("src/"), "k", 10, "v")
		time.Sleep(20 * time.Second)
		require.True(t, must(r.Mirrored(t.Context(), "copy/"))(t).Stale())
		stats, _ := site.GatewayStats(nyc.Node(0))
		require.Less(t, stats.Executed, uint64(25), "it backs off")
		require.NoError(t, fra.Node(0).Admin().SetLimit(t.Context(), node.LimitKeys, 100))
		awaitMirror(t, r, "copy/", rev)
		require.Len(t, keysOf(t, fra.Node(0), "copy/"), 10)
	})
}

// BenchmarkMirrorLag measures the time from a write at the source to a watcher of the copy, at 2,000
// changes a second and a round trip of 80 ms. It runs in real time, on an in-memory network.
func BenchmarkMirrorLag(b *testing.B) {
	const perTick, tick, changes = 10, 5 * time.Millisecond, 10_000
	f := sitetest.New(b)
	fra, nyc := f.Add("fra", 3, 1, site.Export{}), f.Add("nyc", 3, 1, exportSource)
	r, source := fra.Sites(1).At("nyc"), nyc.Node(1).KV("src/")
	startMirror(b, r, "copy/")
	awaitMirror(b, r, "copy/", 0)

	var lags []time.Duration
	for b.Loop() {
		from, began := must(fra.Node(2).KV("").Put(b.Context(), "mark", nil))(b), time.Now()
		var writers sync.WaitGroup
		writers.Go(func() {
			for i := range changes {
				time.Sleep(time.Until(began.Add(time.Duration(i/perTick) * tick)))
				writers.Go(func() {
					if _, err := source.Put(b.Context(), fmt.Sprint(i%1000), fmt.Appendf(nil, "%100v", time.Since(began))); err != nil {
						b.Error(err)
					}
				})
			}
		})
		seen := 0
		for c, err := range fra.Node(2).KV("copy/").Watch(within(b, 2*time.Minute), "", kv.From(from)) {
			require.NoError(b, err)
			if c.Kind != kv.Put {
				continue
			}
			lags = append(lags, time.Since(began)-must(time.ParseDuration(string(bytes.TrimSpace(c.Entry.Value))))(b))
			if seen++; seen == changes {
				break
			}
		}
		writers.Wait()
	}
	slices.Sort(lags)
	b.ReportMetric(float64(len(lags))/b.Elapsed().Seconds(), "changes/s")
	b.ReportMetric(lags[len(lags)/2].Seconds()*1000, "p50-ms")
	b.ReportMetric(lags[len(lags)*99/100].Seconds()*1000, "p99-ms")
	b.ReportMetric(0, "ns/op")
}
