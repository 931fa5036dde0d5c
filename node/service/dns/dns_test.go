package dns

import (
	"context"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/leaktest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func catalogOf(t testing.TB, instances ...service.Instance) *service.Catalog {
	c := service.Open(nodetest.Single(t), service.Config{TTL: time.Minute})
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	for _, in := range instances {
		_, err := c.Register(t.Context(), in)
		require.NoError(t, err)
	}
	return c
}

// start serves c on loopback and returns its address.
func start(t testing.TB, c *service.Catalog) string {
	udp, tcp, err := Listen(t.Context(), "127.0.0.1:0")
	require.NoError(t, err)
	done := make(chan error)
	go func() { done <- Serve(t.Context(), c, udp, tcp) }()
	t.Cleanup(func() { require.NoError(t, <-done) })
	return udp.LocalAddr().String()
}

var orders = []service.Instance{
	{Name: "orders", Addr: "10.0.0.1:80", Tags: []string{"v2"}, Weight: 3},
	{Name: "orders", Addr: "10.0.0.1:81"},
	{Name: "orders", Addr: "[fd00::1]:82"},
	{Name: "orders", Addr: "db.example:83"},
}

func TestGosResolverReadsEveryRecordType(t *testing.T) {
	testsize.Medium(t)
	instances := append([]service.Instance(nil), orders...)
	for i := range 500 {
		instances = append(instances, service.Instance{Name: "many", Addr: fmt.Sprintf("10.1.%d.%d:80", i/256, i%256)})
	}
	ctx, addr := t.Context(), start(t, catalogOf(t, instances...))
	r := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}}
	hosts, err := r.LookupHost(ctx, "Orders.service.clatter.")
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"10.0.0.1", "fd00::1"}, hosts)

	_, records, err := r.LookupSRV(ctx, "orders", "tcp", "service.clatter.")
	require.NoError(t, err)
	require.Len(t, records, 4)
	require.Contains(t, records, &net.SRV{Target: "db.example.", Port: 83, Priority: 1, Weight: 1})
	_, records, err = r.LookupSRV(ctx, "orders", "v2", "service.clatter.")
	require.NoError(t, err)
	require.Equal(t, []*net.SRV{{Target: "0a000001.addr.clatter.", Port: 80, Priority: 1, Weight: 3}}, records)
	hosts, err = r.LookupHost(ctx, records[0].Target)
	require.NoError(t, err)
	require.Equal(t, []string{"10.0.0.1"}, hosts)

	hosts, err = r.LookupHost(ctx, "many.service.clatter.")
	require.NoError(t, err)
	require.Len(t, hosts, 500, "the resolver falls back to TCP")
}

func TestResponseCodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := handler{t.Context(), catalogOf(t, orders...), true, make(chan struct{}, 1)}
		for _, c := range []struct {
			name          string
			kind          uint16
			code, answers int
		}{
			{"v2.orders.service.clatter.", dns.TypeA, dns.RcodeSuccess, 1},
			{"v2.orders.service.clatter.", dns.TypeAAAA, dns.RcodeSuccess, 0},
			{"orders.service.clatter.", dns.TypeTXT, dns.RcodeSuccess, 0},
			{"service.clatter.", dns.TypeA, dns.RcodeSuccess, 0},
			{"clatter.", dns.TypeSOA, dns.RcodeSuccess, 1},
			{"v3.orders.service.clatter.", dns.TypeA, dns.RcodeNameError, 0},
			{"none.service.clatter.", dns.TypeA, dns.RcodeNameError, 0},
			{`a\032b.service.clatter.`, dns.TypeA, dns.RcodeNameError, 0},
			{"0a.addr.clatter.", dns.TypeA, dns.RcodeNameError, 0},
			{"example.com.", dns.TypeA, dns.RcodeRefused, 0},
			{"notclatter.", dns.TypeA, dns.RcodeRefused, 0},
			{"clatter.", dns.TypeAXFR, dns.RcodeRefused, 0},
		} {
			m := h.reply(new(dns.Msg).SetQuestion(c.name, c.kind))
			require.Equal(t, c.code, m.Rcode, c.name)
			require.Len(t, m.Answer, c.answers, c.name)
			require.False(t, m.RecursionAvailable)
		}
		require.Equal(t, dns.RcodeFormatError, h.reply(new(dns.Msg)).Rcode)
	})
}

func TestACatalogueThatCannotBeReadAnswersServerFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		c := service.Open(cluster.Node(0), service.Config{})
		cluster.Crash(0)
		m := handler{t.Context(), c, true, make(chan struct{}, 1)}.reply(new(dns.Msg).SetQuestion("orders.service.clatter.", dns.TypeA))
		require.Equal(t, dns.RcodeServerFailure, m.Rcode)
		require.NoError(t, c.Close())
		require.ErrorIs(t, Serve(t.Context(), c, nil, nil), consensus.ErrInvalid)
	})
}

func FuzzQuestion(f *testing.F) {
	for _, name := range []string{"orders.service.clatter.", "_orders._tcp.service.clatter.", "0a000001.addr.clatter.", "."} {
		packet, err := new(dns.Msg).SetQuestion(name, dns.TypeSRV).SetEdns0(4096, true).Pack()
		require.NoError(f, err)
		f.Add(packet)
	}
	h := handler{f.Context(), catalogOf(f, orders...), true, make(chan struct{}, 1)}
	f.Fuzz(func(t *testing.T, packet []byte) {
		var req dns.Msg
		if req.Unpack(packet) != nil {
			return
		}
		answer, err := h.reply(&req).Pack()
		require.NoError(t, err)
		require.LessOrEqual(t, len(answer), maxDatagram)
	})
}
