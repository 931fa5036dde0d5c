package peers

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
)

// remoteStore writes a key in the other site.
type remoteStore struct {
	name string
	put  func(key string) error
	took []time.Duration
	sum  float64 // of the rounds' rates
}

var value = strings.Repeat("v", 100)

func remoteClatter(b *testing.B) *remoteStore {
	fra, nyc, secret := startClatter(b), startClatter(b), rand.Text()
	background(b, func(ctx context.Context) error {
		return site.Serve(ctx, nyc[0], site.Config{Site: "nyc", Secret: secret, Export: site.Export{Write: []string{"bench/"}}})
	})
	catalog := openCatalogs(b, nyc[:1])[0]
	var gateways []service.Instance
	require.Eventually(b, func() bool {
		gateways, _ = catalog.Lookup(b.Context(), site.GatewayService) // an error shows as the timeout
		return len(gateways) > 0
	}, patience, 10*time.Millisecond)
	background(b, func(ctx context.Context) error {
		return site.Serve(ctx, fra[0], site.Config{Site: "fra", Secret: secret, Join: []string{gateways[0].WANAddr}})
	})
	keys := site.Open(fra[1]).At("nyc").KV("bench/")
	return &remoteStore{name: "clatter", put: func(key string) error {
		_, err := keys.Put(b.Context(), key, []byte(value))
		return err
	}}
}

func remoteConsul(b *testing.B) *remoteStore {
	fra := startConsul(b, "fra", startConsul(b, "nyc")...)
	fra[0].awaitWritable(b, "nyc")
	return &remoteStore{name: "consul", put: func(key string) error {
		var written bool
		_, err := fra[0].call(b.Context(), http.MethodPut, "kv/bench/"+key+"?dc=nyc", value, &written)
		if err == nil && !written {
			err = fmt.Errorf("key %s was not written", key)
		}
		return err
	}}
}

// BenchmarkRemoteWrite measures the latency of one caller, and the rate of 512.
func BenchmarkRemoteWrite(b *testing.B) {
	needConsul(b)
	theirs := remoteConsul(b)
	ours := remoteClatter(b)
	stores := []*remoteStore{ours, theirs}
	require.NoError(b, ours.put("warm"))
	const rounds = 4
	for b.Loop() {
		for range rounds {
			for _, s := range stores {
				for range 100 {
					began := time.Now()
					require.NoError(b, s.put("one"))
					s.took = append(s.took, time.Since(began))
				}
				callers := make([]func() error, 512)
				for i := range callers {
					callers[i] = func() error { return s.put(fmt.Sprint(i)) }
				}
				s.sum += rate(b, time.Second, callers)
			}
		}
	}
	for _, s := range stores {
		reportLatency(b, s.name, s.took)
		b.ReportMetric(s.sum/float64(rounds*b.N), s.name+"-writes/s")
	}
	b.ReportMetric(ours.sum/theirs.sum, "times-consul")
	b.ReportMetric(0, "ns/op")
}
