package dns

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

func (h handler) ask(name string, kind uint16) *dns.Msg {
	return h.reply(new(dns.Msg).SetQuestion(name+".service.clatter.", kind))
}

func TestTheParentsOfNamesExist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := handler{t.Context(), catalogOf(t, service.Instance{Name: "orders", Addr: "10.0.0.1:80", Tags: []string{"v2", "v1.4.14"}}), true, make(chan struct{}, 1)}
		for _, name := range []string{"_tcp", "_udp", "_v2", "14.orders", "4.14.orders"} {
			m := h.ask(name, dns.TypeA)
			require.Equal(t, dns.RcodeSuccess, m.Rcode, name)
			require.Empty(t, m.Answer, name)
		}
		require.Equal(t, dns.RcodeNameError, h.ask("4.orders", dns.TypeA).Rcode)
	})
}

func TestARestrictedNodeAnswersFromTheNearestTierWithAnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		restricted := func(cfg service.Config, instances ...service.Instance) *service.Catalog {
			c := nodetest.New(t, 2, nodetest.Configure(func(_ int, cfg *node.Config) {
				cfg.Expect, cfg.FoundAlone = 1, true
				cfg.Authorize = node.Policy{{Nodes: []string{"n0"}, Vote: true}, {Nodes: []string{"n1"}, Write: []string{"app-"}}}
			}))
			catalog := service.Open(c.Node(1), cfg)
			for _, in := range instances {
				_, err := catalog.Register(t.Context(), in)
				require.NoError(t, err)
			}
			return catalog
		}
		far := restricted(service.Config{}, service.Instance{Name: "app-far", Addr: "10.0.0.1:80"},
			service.Instance{Name: "app-db", Addr: "10.0.0.1:80"}, service.Instance{Name: "app-web", Addr: "[fd00::1]:80"})
		h := handler{t.Context(), restricted(service.Config{Failover: slices.Values([]*service.Catalog{far})},
			service.Instance{Name: "app-db", Addr: "db.example:80"}, service.Instance{Name: "app-web", Addr: "10.0.0.2:80"}), true, make(chan struct{}, 1)}
		for _, name := range []string{"app-web", "app-far", "app-db"} {
			require.Len(t, h.ask(name, dns.TypeA).Answer, 1, name)
		}
		require.Empty(t, h.ask("app-web", dns.TypeAAAA).Answer)
		require.Contains(t, h.ask("app-db", dns.TypeSRV).String(), "db.example")
		for name, code := range map[string]int{"app-none": dns.RcodeNameError, "a_b": dns.RcodeNameError, "other": dns.RcodeServerFailure} {
			require.Equal(t, code, h.ask(name, dns.TypeA).Rcode, name)
		}
	})
}

func BenchmarkDatagram(b *testing.B) {
	for _, size := range []int{3, 2000} {
		var instances []service.Instance
		for i := range size {
			instances = append(instances, service.Instance{Name: "orders", Addr: fmt.Sprintf("10.1.%d.%d:80", i/256, i%256)})
		}
		h := handler{b.Context(), catalogOf(b, instances...), true, make(chan struct{}, 1)}
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			require.NotEmpty(b, h.ask("orders", dns.TypeA).Answer)
			for b.Loop() {
				h.ask("orders", dns.TypeA)
			}
		})
	}
}
