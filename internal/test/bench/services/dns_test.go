package peers

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"testing"
	"time"

	miekg "github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/service/dns"
)

const addresses = 3

// asker returns a function that asks for the A records of name, and checks the answer's header.
func asker(b *testing.B, server, name string) func() error {
	question, err := new(miekg.Msg).SetQuestion(name, miekg.TypeA).Pack()
	require.NoError(b, err)
	conn, err := net.Dial("udp", server)
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, conn.Close()) })
	require.NoError(b, conn.SetDeadline(time.Now().Add(10*time.Minute)))
	answer, order := make([]byte, miekg.MinMsgSize), binary.BigEndian
	return func() error {
		order.PutUint16(question, order.Uint16(question)+1)
		if _, err := conn.Write(question); err != nil {
			return err
		}
		n, err := conn.Read(answer)
		if err == nil && (n < 12 || order.Uint16(answer) != order.Uint16(question) || order.Uint16(answer[6:]) != addresses) {
			err = fmt.Errorf("wrong answer for %s: %x", name, answer[:n])
		}
		return err
	}
}

func BenchmarkDNS(b *testing.B) {
	needConsul(b)
	servers, catalogs := startConsul(b, "fra"), openCatalogs(b, startClatter(b))
	for i := range addresses {
		servers[i].register(b, i)
		register(b, catalogs[i], i)
	}
	udp, tcp, err := dns.Listen(b.Context(), loopback+":0")
	require.NoError(b, err)
	background(b, func(ctx context.Context) error { return dns.Serve(ctx, catalogs[0], udp, tcp) })

	systems := []*struct {
		name, server, domain string
		askers               []func() error
		sum                  float64
	}{
		{name: "clatter", server: udp.LocalAddr().String(), domain: "clatter."},
		{name: "consul", server: servers[0].addr("dns"), domain: "consul."},
		{name: "consul-cached", server: servers[1].addr("dns"), domain: "consul."},
	}
	for _, s := range systems {
		for range 16 {
			s.askers = append(s.askers, asker(b, s.server, "orders.service."+s.domain))
		}
		require.Eventually(b, func() bool { return s.askers[0]() == nil }, patience, 50*time.Millisecond)
	}
	const rounds = 6
	for b.Loop() {
		for range rounds {
			for _, s := range systems {
				s.sum += rate(b, 500*time.Millisecond, s.askers)
			}
		}
	}
	for _, s := range systems {
		b.ReportMetric(s.sum/float64(rounds*b.N), s.name+"-answers/s")
	}
	b.ReportMetric(systems[0].sum/max(systems[1].sum, systems[2].sum), "times-consul")
	b.ReportMetric(0, "ns/op")
}
