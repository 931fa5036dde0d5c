// Package sitetest runs a federation inside a test, on the network of package nodetest.
package sitetest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/site"
)

// Secret is the secret of the federation.
const Secret = "the gateways' secret, in memory only"

// Everything exports every name.
var Everything = site.Export{Write: []string{site.All}, Queues: []string{site.All}, Services: []string{site.All}}

// Federation is a set of sites. Its methods are for the goroutine of the test.
type Federation struct {
	*nodetest.WAN
	t     testing.TB
	sites []*Site
}

// Site is one cluster of a Federation. As in the cluster, several goroutines may restart different nodes.
type Site struct {
	*nodetest.Cluster
	Name string

	f        *Federation
	export   site.Export
	gateways int

	mu     sync.Mutex // guards stops and opened
	stops  map[int]func()
	opened map[int]*site.Sites
}

// New returns a federation without sites. Everything in it stops when the test ends.
func New(t testing.TB, opts ...nodetest.Option) *Federation {
	return &Federation{WAN: nodetest.NewWAN(t, opts...), t: t}
}

// Add starts a cluster whose first nodes are gateways, 80 ms from the others. It does not wait for
// the gateways; see [Federation.Settle].
func (f *Federation) Add(name string, nodes, gateways int, export site.Export, opts ...nodetest.Option) *Site {
	f.t.Helper()
	s := &Site{Cluster: f.Cluster(nodes, opts...), Name: name, f: f, export: export, gateways: gateways, stops: map[int]func(){}, opened: map[int]*site.Sites{}}
	f.sites = append(f.sites, s)
	for i := range gateways {
		s.StartGateway(i)
	}
	return s
}

// Config returns the configuration for a gateway on node i.
func (s *Site) Config(i int) site.Config {
	cfg := site.Config{Site: s.Name, Listen: s.GatewayAddr(i), Secret: Secret, Export: s.export}
	for _, other := range s.f.sites {
		for j := range other.gateways {
			if other.Node(j) != nil {
				cfg.Join = append(cfg.Join, other.GatewayAddr(j))
			}
		}
	}
	return cfg
}

// StartGateway runs a gateway on node i, until the node is closed or StopGateway is called.
func (s *Site) StartGateway(i int) {
	n, cfg, done := s.Node(i), s.Config(i), make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stops[i] = func() { cancel(); <-done }
	go func() {
		defer close(done)
		if err := site.Serve(ctx, n, cfg); err != nil && !errors.Is(err, consensus.ErrClosed) {
			s.f.t.Errorf("sitetest: %v", err)
		}
	}()
}

// StopGateway ends the gateway on node i in order. The node keeps running.
func (s *Site) StopGateway(i int) {
	s.mu.Lock()
	stop := s.stops[i]
	s.mu.Unlock()
	stop()
}

// Restart is that of the cluster, and starts the nodes' gateways again.
func (s *Site) Restart(which ...int) {
	s.f.t.Helper()
	s.Cluster.Restart(which...)
	for _, i := range which {
		s.mu.Lock()
		delete(s.opened, i)
		s.mu.Unlock()
		if i < s.gateways {
			s.StartGateway(i)
		}
	}
}

// Sites returns the site.Sites of node i, which is the same until the node is restarted.
func (s *Site) Sites(i int) *site.Sites {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.opened[i] == nil {
		s.opened[i] = site.Open(s.Node(i))
	}
	return s.opened[i]
}

// Settle waits until the first node of each of the sites, by default of all, reaches the others and
// knows all their gateways.
func (f *Federation) Settle(sites ...*Site) {
	f.t.Helper()
	if len(sites) == 0 {
		sites = f.sites
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for _, from := range sites {
		probe := site.Open(from.Node(0))
		for _, to := range sites {
			for {
				list, err := probe.List(ctx)
				if slices.ContainsFunc(list, func(i site.Info) bool { return i.Name == to.Name && i.Reachable && len(i.Gateways) >= to.gateways }) {
					break
				}
				if ctx.Err() != nil {
					f.t.Fatalf("sitetest: %s does not reach %s: %v, %v", from.Name, to.Name, list, err)
				}
				time.Sleep(100 * time.Millisecond)
			}
		}
		_ = probe.Close() // it has no sessions
	}
	time.Sleep(time.Second) // for the gateways that were not the first to meet
}
