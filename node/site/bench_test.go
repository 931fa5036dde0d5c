package site_test

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

// A benchmark cannot run in fake time, so the figures that depend only on the protocol are tests. They
// log what they measure.

// distant starts two sites of three voters, 80 ms apart, and returns nyc from a node of fra that is
// no gateway.
func distant(t testing.TB, f *sitetest.Federation) (fra, nyc *sitetest.Site, remote *site.Remote) {
	fra, nyc = f.Add("fra", 3, 2, site.Export{}), f.Add("nyc", 3, 2, sitetest.Everything)
	f.Settle()
	remote = fra.Sites(2).At("nyc")
	must(remote.KV("").Put(within(t, time.Minute), "warm", nil))(t)
	return fra, nyc, remote
}

func TestAWarmCallTakesOneRoundTrip(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, remote := distant(t, sitetest.New(t))
		for name, call := range map[string]func(i int) error{
			"write": func(int) error { return errOf(remote.KV("").Put(t.Context(), "k", nil)) },
			"read":  func(int) error { return errOf(remote.KV("").Get(t.Context(), "warm")) },
			"lock":  func(i int) error { return errOf(remote.Mutex(fmt.Sprint(i)).Lock(t.Context())) },
		} {
			var slowest time.Duration
			for i := range 20 {
				began := time.Now()
				require.NoError(t, call(i))
				slowest = max(slowest, time.Since(began))
			}
			t.Logf("%s: %v at most", name, slowest)
			require.LessOrEqual(t, slowest, 90*time.Millisecond, name)
		}
	})
}

var crashes = flag.Int("crashes", 1, "how many gateways TestADeadGatewayIsReplacedWithinThreeSeconds crashes on each side")

func TestADeadGatewayIsReplacedWithinThreeSeconds(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fra, nyc, remote := distant(t, sitetest.New(t))
		for _, s := range []*sitetest.Site{fra, nyc} {
			var slowest time.Duration
			for i := range *crashes {
				time.Sleep(time.Duration(i) * 37 * time.Millisecond) // another phase of the probes
				gateway, began := inUse(t, s), time.Now()
				s.Crash(gateway)
				must(remote.KV("").Put(within(t, time.Minute), "k", nil))(t)
				slowest = max(slowest, time.Since(began))
				s.Restart(gateway)
				time.Sleep(5 * time.Second)
			}
			t.Logf("a gateway of %s: %v at most", s.Name, slowest)
			require.LessOrEqual(t, slowest, 3*time.Second, s.Name)
		}
	})
}

// BenchmarkRemoteWrite runs in real time, on the in-memory network and disks. With n callers and a
// round trip of 80 ms, no more than 12.5 n writes a second are possible.
func BenchmarkRemoteWrite(b *testing.B) {
	_, _, remote := distant(b, sitetest.New(b))
	for _, callers := range []int{1, 512} {
		b.Run(fmt.Sprint("callers=", callers), func(b *testing.B) {
			b.ReportAllocs()
			keys, value, took := remote.KV(""), make([]byte, 100), make([]time.Duration, b.N*callers)
			var next atomic.Int64
			var wg sync.WaitGroup
			for caller := range callers {
				wg.Go(func() {
					for range b.N {
						began := time.Now()
						assert.NoError(b, errOf(keys.Put(b.Context(), fmt.Sprint(caller), value)))
						took[next.Add(1)-1] = time.Since(began)
					}
				})
			}
			wg.Wait()
			slices.Sort(took)
			b.ReportMetric(float64(len(took))/b.Elapsed().Seconds(), "writes/s")
			b.ReportMetric(took[len(took)/2].Seconds()*1000, "p50-ms")
			b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "p99-ms")
		})
	}
}

// In fake time only the protocol limits the rate: windows, batches and congestion control.
func TestManyCallersShareEachRoundTrip(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, remote := pair(sitetest.New(t), sitetest.Everything)
		const callers = 512
		writes := func(rounds int) (perSecond float64) {
			began := time.Now()
			var wg sync.WaitGroup
			for caller := range callers {
				wg.Go(func() {
					for range rounds {
						assert.NoError(t, errOf(remote.KV("").Put(t.Context(), fmt.Sprint(caller), make([]byte, 100))))
					}
				})
			}
			wg.Wait()
			return float64(callers*rounds) / time.Since(began).Seconds()
		}
		writes(8) // opens the congestion window
		rate := writes(12)
		t.Logf("%.0f writes/s", rate)
		require.Greater(t, rate, 5000.0)
	})
}
