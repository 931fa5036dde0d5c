package peers

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
)

var quiet = slog.New(slog.DiscardHandler)

// startClatter starts three voters on loopback.
func startClatter(b *testing.B) (nodes []*node.Node) {
	ctx, cancel := context.WithTimeout(b.Context(), patience)
	defer cancel()
	cfg := node.Config{Listen: loopback + ":0", Expect: 3, Secret: rand.Text(), Logger: quiet}
	for i := range cfg.Expect {
		cfg.Name, cfg.Dir = fmt.Sprint("n", i), b.TempDir()
		n, err := node.Start(ctx, cfg)
		require.NoError(b, err)
		b.Cleanup(func() { require.NoError(b, n.Close()) })
		nodes, cfg.Join = append(nodes, n), []string{n.Addr()}
	}
	for _, n := range nodes {
		require.NoError(b, n.Ready(ctx))
	}
	return nodes
}

func openCatalogs(b *testing.B, nodes []*node.Node) (catalogs []*service.Catalog) {
	for _, n := range nodes {
		c := service.Open(n, service.Config{Logger: quiet})
		b.Cleanup(func() { require.NoError(b, c.Close()) })
		catalogs = append(catalogs, c)
	}
	return catalogs
}

// register adds instance i of the service "orders", with a passing TTL check.
func register(b *testing.B, c *service.Catalog, i int) (beat func(error)) {
	check, beat := service.TTL(time.Hour)
	beat(nil)
	_, err := c.Register(b.Context(), service.Instance{Name: "orders", Addr: instanceIP(i) + ":80"}, check)
	require.NoError(b, err)
	return beat
}

// background runs f until the benchmark ends, which it fails if f stops earlier.
func background(b *testing.B, f func(context.Context) error) {
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := f(b.Context()); b.Context().Err() == nil {
			b.Errorf("stopped early: %v", err)
		}
	})
	b.Cleanup(wg.Wait)
}

// reportLatency reports and returns the median and the 99th percentile, in milliseconds.
func reportLatency(b *testing.B, system string, took []time.Duration) (p50, p99 float64) {
	slices.Sort(took)
	p50, p99 = took[len(took)/2].Seconds()*1000, took[len(took)*99/100].Seconds()*1000
	b.ReportMetric(p50, system+"-p50-ms")
	b.ReportMetric(p99, system+"-p99-ms")
	return p50, p99
}

// rate runs each call in a loop of its own for d, and returns the calls per second.
func rate(b *testing.B, d time.Duration, calls []func() error) float64 {
	counts, errs := make([]int, len(calls)), make([]error, len(calls))
	var wg sync.WaitGroup
	began := time.Now()
	for i, call := range calls {
		wg.Go(func() {
			for ; errs[i] == nil && time.Since(began) < d; counts[i]++ {
				errs[i] = call()
			}
		})
	}
	wg.Wait()
	total := 0
	for i, n := range counts {
		require.NoError(b, errs[i])
		total += n
	}
	return float64(total) / time.Since(began).Seconds()
}
