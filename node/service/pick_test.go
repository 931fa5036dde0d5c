package service_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

// picks makes n calls that end with result(addr), and counts them by address.
func picks(t *testing.T, c *service.Catalog, n int, result func(addr string) error) map[string]int {
	t.Helper()
	counts := map[string]int{}
	for range n {
		in, done, err := c.Pick(t.Context(), "orders")
		require.NoError(t, err)
		counts[in.Addr]++
		done(result(in.Addr))
	}
	return counts
}

func succeed(string) error { return nil }

func TestALightClientPrefersItsZoneAndThenUsesTheCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Zone, cfg.ClientOnly = fmt.Sprint("z", i%2), i == 2
			cfg.Expect, cfg.Join = 2, cfg.Join[:2]
		}))
		near := register(t, open(t, c.Node(0)), "zone:1")
		register(t, open(t, c.Node(1)), "site:1")

		client := open(t, c.Node(2))
		require.Equal(t, map[string]int{"zone:1": 50}, picks(t, client, 50, succeed))
		require.Equal(t, []string{"zone:1"}, addrsOf(lookup(t, client, service.Nearest())))

		require.NoError(t, near.Drain(t.Context(), "deploy"))
		time.Sleep(time.Second)
		require.Equal(t, map[string]int{"site:1": 50}, picks(t, client, 50, succeed))
	})
}

func TestPickPrefersTheZoneThenTheSiteThenFailover(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := nodetest.New(t, 2, nodetest.Configure(func(i int, cfg *node.Config) { cfg.Zone = fmt.Sprint("z", i) }))
		remote := openWith(t, nodetest.Single(t), service.Config{Site: "fra"})
		own := openWith(t, c.Node(0), service.Config{Failover: slices.Values([]*service.Catalog{nil, remote})})
		_, _, err := own.Pick(ctx, "orders")
		require.ErrorIs(t, err, service.ErrNoInstance)

		far := registerAs(t, remote, service.Instance{Name: "orders", Addr: "inside:1", WANAddr: "far:1"})
		site := register(t, open(t, c.Node(1)), "site:1")
		zone := register(t, own, "zone:1")
		for _, step := range []struct {
			r           *service.Registration
			drain, want string
		}{{zone, "", "zone:1"}, {zone, "x", "site:1"}, {site, "x", "far:1"}, {site, "", "site:1"}, {zone, "", "zone:1"}} {
			if step.drain == "" {
				require.NoError(t, step.r.Undrain(ctx))
			} else {
				require.NoError(t, step.r.Drain(ctx, step.drain))
			}
			time.Sleep(20 * time.Millisecond)
			require.Equal(t, map[string]int{step.want: 50}, picks(t, own, 50, succeed))
			require.Equal(t, []string{step.want}, addrsOf(lookup(t, own, service.Nearest())))
		}
		for _, r := range []*service.Registration{far, site, zone} {
			require.NoError(t, r.Drain(ctx, "deploy"))
		}
		_, _, err = own.Pick(ctx, "orders")
		require.ErrorContains(t, err, "zone:1 is unhealthy: draining: deploy")
	})
}

func TestPickFollowsWeightsAndLoad(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := open(t, nodetest.Single(t))
		for _, w := range []int{2, 3, 5} {
			registerAs(t, c, service.Instance{Name: "orders", Addr: fmt.Sprint("a:", w), Weight: w})
		}
		const n = 100_000 // 5 % is at least eight standard deviations
		counts := picks(t, c, n, succeed)
		for _, w := range []int{2, 3, 5} {
			require.InEpsilon(t, n*w/10, counts[fmt.Sprint("a:", w)], 0.05)
		}
		for { // leave one call to a:5 in flight
			in, done, err := c.Pick(t.Context(), "orders")
			require.NoError(t, err)
			if in.Addr == "a:5" {
				break
			}
			done(nil)
		}
		require.InEpsilon(t, n/4, picks(t, c, n, succeed)["a:5"], 0.05, "chosen only if drawn twice")
	})
}

func TestWeightsHoldWhenCallsOverlap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := open(t, nodetest.Single(t))
		for _, percent := range []int{1, 10, 25} {
			for _, overlap := range []int{1, 4, 64} {
				name := fmt.Sprint("s", percent, "-", overlap)
				registerAs(t, c, service.Instance{Name: name, Addr: "a:1", Weight: percent})
				registerAs(t, c, service.Instance{Name: name, Addr: "a:2", Weight: 100 - percent})
				const n = 100_000 // 1.5 points are over ten standard deviations
				small, inFlight := 0, make([]func(error), overlap)
				for i := range n {
					in, done, _ := c.Pick(t.Context(), name) // an error shows in the count
					if in.Weight == percent {
						small++
					}
					if i >= overlap {
						inFlight[i%overlap](nil)
					}
					inFlight[i%overlap] = done
				}
				require.InDelta(t, percent, 100*float64(small)/n, min(1.5, float64(percent)/2), name)
			}
		}
	})
}

func TestAnInstanceThatFailsIsAvoidedForADoublingTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := open(t, nodetest.Single(t))
		register(t, c, "good:1")
		register(t, c, "bad:1")
		require.Len(t, picks(t, c, 200, func(string) error { return context.Canceled }), 2)
		var tried []int
		for second := range 100 {
			if picks(t, c, 200, func(addr string) error { return map[string]error{"bad:1": io.EOF}[addr] })["bad:1"] == 1 {
				tried = append(tried, second)
			}
			time.Sleep(time.Second)
		}
		require.Equal(t, []int{0, 1, 3, 7, 15, 31, 61, 91}, tried)
		require.Len(t, picks(t, c, 200, func(string) error { return io.EOF }), 2, "if all are avoided, all are used")
	})
}

func BenchmarkPick(b *testing.B) {
	c := open(b, nodetest.Single(b))
	for i := range 100 {
		registerAs(b, c, service.Instance{Name: "orders", Addr: fmt.Sprint("a:", i+1), Weight: 1 + i%3, Tags: []string{"v2"}})
	}
	for name, opts := range map[string][]service.Option{"any": nil, "tag": {service.Tag("v2")}} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			ctx := b.Context()
			for b.Loop() {
				_, done, err := c.Pick(ctx, "orders", opts...)
				if err != nil {
					b.Fatal(err)
				}
				done(nil)
			}
		})
	}
}
