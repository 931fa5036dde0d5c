package peers

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	instances = 100
	watchers  = 30
)

// watched is a service with watchers.
type watched struct {
	set  func(i int, healthy bool)
	seen chan int // the length of each new list of each watcher
	took []time.Duration
}

// report passes on the length of a watcher's list, if it has changed.
func (w *watched) report(ctx context.Context, last *int, length int) {
	if length != *last {
		*last = length
		select {
		case w.seen <- length:
		case <-ctx.Done():
		}
	}
}

// await returns when every watcher has reported that length.
func (w *watched) await(b *testing.B, length int) {
	timeout := time.After(patience)
	for n := 0; n < watchers; {
		select {
		case got := <-w.seen:
			if got == length {
				n++
			}
		case <-timeout:
			b.Fatalf("only %d watchers saw %d instances", n, length)
		}
	}
}

// flip makes instance i unhealthy and healthy again, and times both changes.
func (w *watched) flip(b *testing.B, i int) {
	for _, length := range []int{instances - 1, instances} {
		time.Sleep(5 * time.Millisecond) // blocking queries are renewed
		began := time.Now()
		w.set(i, length == instances)
		w.await(b, length)
		w.took = append(w.took, time.Since(began))
	}
}

func watchClatter(b *testing.B) *watched {
	catalogs := openCatalogs(b, startClatter(b))
	var beats []func(error)
	for i := range instances {
		beats = append(beats, register(b, catalogs[i%len(catalogs)], i))
	}
	w := &watched{seen: make(chan int, watchers), set: func(i int, healthy bool) {
		if healthy {
			beats[i](nil)
		} else {
			beats[i](errors.New("broken"))
		}
	}}
	for i := range watchers {
		background(b, func(ctx context.Context) error {
			last := 0
			for list, err := range catalogs[i%len(catalogs)].Watch(ctx, "orders") {
				if err != nil {
					return err
				}
				w.report(ctx, &last, len(list))
			}
			return nil
		})
	}
	w.await(b, instances)
	return w
}

func watchConsul(b *testing.B) *watched {
	servers := startConsul(b, "fra")
	for i := range instances {
		servers[i%len(servers)].register(b, i)
	}
	w := &watched{seen: make(chan int, watchers), set: func(i int, healthy bool) {
		verb := map[bool]string{true: "pass", false: "fail"}[healthy]
		_, err := servers[i%len(servers)].call(b.Context(), http.MethodPut, fmt.Sprintf("agent/check/%s/service:i%d", verb, i), "", nil)
		require.NoError(b, err)
	}}
	for i := range watchers {
		background(b, func(ctx context.Context) (err error) {
			for last, index := 0, "0"; ; {
				var list []struct{ Service struct{ Address string } }
				if index, err = servers[i%len(servers)].call(ctx, http.MethodGet, "health/service/orders?passing&stale&index="+index, "", &list); err != nil {
					return err
				}
				w.report(ctx, &last, len(list))
			}
		})
	}
	w.await(b, instances)
	return w
}

// BenchmarkVerdict measures clatter also without Consul. Consul gets a fifth of the changes,
// because each takes it much longer.
func BenchmarkVerdict(b *testing.B) {
	ours := watchClatter(b)
	var theirs *watched
	if consulPath(b) != "" {
		theirs = watchConsul(b)
	}
	for b.Loop() {
		for i := range 250 {
			if ours.flip(b, i%instances); theirs != nil && i%5 == 0 {
				theirs.flip(b, i%instances)
			}
		}
	}
	p50, _ := reportLatency(b, "clatter", ours.took)
	if theirs != nil {
		consulP50, _ := reportLatency(b, "consul", theirs.took)
		b.ReportMetric(consulP50/p50, "p50-times-faster")
	}
	b.ReportMetric(0, "ns/op")
}
