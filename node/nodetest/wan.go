package nodetest

import (
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/clatter-go/clatter/transport/memnet"
)

// WAN is an in-memory network with several clusters, for tests of package site. Its methods are
// for the goroutine of the test.
//
// The clusters share one network, so Heal and Partition of one of them also lift the faults that
// another one has made with its own methods. The links between clusters are not affected.
type WAN struct {
	t        testing.TB
	net      *memnet.Net
	clusters []*Cluster
	rules    map[[2]*Cluster]memnet.Rule // by sender and receiver
	cuts     map[[2]*Cluster]bool
}

// NewWAN returns a network without clusters. Of the options it uses only [Seed].
func NewWAN(t testing.TB, opts ...Option) *WAN {
	s := settingsOf(opts)
	w := &WAN{t: t, net: memnet.New(s.seed), rules: map[[2]*Cluster]memnet.Rule{}, cuts: map[[2]*Cluster]bool{}}
	w.net.SetAll(atLeast(memnet.Rule{}))
	t.Cleanup(func() {
		var wg sync.WaitGroup
		for _, c := range w.clusters {
			wg.Go(c.close)
		}
		wg.Wait()
	})
	return w
}

// Cluster is [New] on this network. Each cluster has its own addresses, name and secret. Its round
// trip to the other clusters is 80 ms until [WAN.SetRoundTrip] or [WAN.SetLink] changes it.
func (w *WAN) Cluster(n int, opts ...Option) *Cluster {
	w.t.Helper()
	c := layOut(w.t, n, settingsOf(opts), w.net, len(w.clusters)+1)
	c.SetLinks(c.link)
	others := w.clusters
	w.clusters = append(w.clusters, c)
	for _, other := range others {
		w.SetRoundTrip(c, other, 80*time.Millisecond)
	}
	c.start(c.all()...)
	return c
}

// SetRoundTrip delays both directions between two clusters by half of d.
func (w *WAN) SetRoundTrip(a, b *Cluster, d time.Duration) {
	w.t.Helper()
	w.SetLink(a, b, memnet.Rule{Delay: d / 2})
	w.SetLink(b, a, memnet.Rule{Delay: d / 2})
}

// SetLink gives every link from a node of one cluster to a node of another the rule r.
func (w *WAN) SetLink(from, to *Cluster, r memnet.Rule) {
	w.t.Helper()
	w.rules[[2]*Cluster{from, to}] = r
	w.apply(from, to)
}

// Cut drops everything between two clusters, until Heal.
func (w *WAN) Cut(a, b *Cluster) {
	w.t.Helper()
	w.OneWay(a, b)
	w.OneWay(b, a)
}

// OneWay drops what one cluster sends to another, until Heal.
func (w *WAN) OneWay(from, to *Cluster) {
	w.t.Helper()
	w.cuts[[2]*Cluster{from, to}] = true
	w.apply(from, to)
}

// Heal lifts every Cut and OneWay between clusters.
func (w *WAN) Heal() {
	for link := range w.cuts {
		delete(w.cuts, link)
		w.apply(link[0], link[1])
	}
}

func (w *WAN) apply(from, to *Cluster) {
	w.t.Helper()
	if from == nil || to == nil || from == to || from.net != w.net || to.net != w.net {
		w.t.Fatalf("nodetest: a WAN link needs two different clusters of this WAN")
	}
	link := [2]*Cluster{from, to}
	r := atLeast(w.rules[link])
	r.Blocked = r.Blocked || w.cuts[link]
	for i := range from.cfgs {
		for j := range to.cfgs {
			for _, a := range from.sockets(i) {
				for _, b := range to.sockets(j) {
					w.net.Set(a, b, r)
				}
			}
		}
	}
}

// GatewayAddr returns a second address of node i, for site.Config.Listen. Crash, Isolate, Pause
// and the links of a [WAN] apply to it as well.
func (c *Cluster) GatewayAddr(i int) string {
	c.t.Helper()
	c.known(i)
	own := netip.MustParseAddrPort(c.addr(i)) // checked when the cluster was made
	return netip.AddrPortFrom(own.Addr(), own.Port()^(1<<15)).String()
}

// sockets returns both addresses of node i.
func (c *Cluster) sockets(i int) []string { return []string{c.addr(i), c.GatewayAddr(i)} }
