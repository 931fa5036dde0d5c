package peers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// Order is the state of a run.
type Order struct {
	Note  string
	Steps int
}

var (
	input     = Order{Note: strings.Repeat("x", 100)}
	stepNames = []string{"reserve", "charge", "ship"}
)

// system starts a run and waits for its final state.
type system func(ctx context.Context, caller int, id string) (Order, error)

var systems = []struct {
	name  string
	start func(*testing.B) system
}{{"dbos", startDBOS}, {"clatter", startClatter}}

var lastID atomic.Int64

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (s system) one(ctx context.Context, caller int) error {
	end, err := s(ctx, caller, fmt.Sprint("order-", lastID.Add(1)))
	if want := (Order{Note: input.Note, Steps: len(stepNames)}); err == nil && end != want {
		err = fmt.Errorf("the run ended with %+v", end)
	}
	return err
}

func (s system) burst(b *testing.B, callers, runs int) {
	var started atomic.Int64
	all, ctx := errgroup.WithContext(b.Context())
	for caller := range callers {
		all.Go(func() (err error) {
			for err == nil && started.Add(1) <= int64(runs) {
				err = s.one(ctx, caller)
			}
			return err
		})
	}
	must(b, all.Wait())
}

// BenchmarkBurst reports sagas/s, and for clatter the ratio to the best rate of DBOS.
func BenchmarkBurst(b *testing.B) {
	var bestPeer float64
	for _, sys := range systems {
		b.Run(sys.name, func(b *testing.B) {
			s := sys.start(b)
			s.burst(b, 64, 256) // connections, sessions and caches
			for _, callers := range []int{16, 64, 512} {
				var rate float64
				b.Run(fmt.Sprint("callers=", callers), func(b *testing.B) {
					s.burst(b, callers, b.N)
					rate = float64(b.N) / b.Elapsed().Seconds()
					b.ReportMetric(rate, "sagas/s")
					if sys.name == "clatter" && bestPeer > 0 {
						b.ReportMetric(rate/bestPeer, "x-dbos")
					}
				})
				if sys.name != "clatter" {
					bestPeer = max(bestPeer, rate)
				}
			}
		})
	}
}

// BenchmarkLatency reports the time from the start of a run until its caller has the result.
func BenchmarkLatency(b *testing.B) {
	for _, sys := range systems {
		b.Run(sys.name, func(b *testing.B) {
			s := sys.start(b)
			s.burst(b, 3, 30)
			var took []time.Duration
			for b.Loop() {
				began := time.Now()
				must(b, s.one(b.Context(), len(took)))
				took = append(took, time.Since(began))
			}
			slices.Sort(took)
			b.ReportMetric(took[len(took)/2].Seconds()*1000, "p50-ms")
			b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "p99-ms")
		})
	}
}
