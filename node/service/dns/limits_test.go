package dns

import (
	"encoding/binary"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/ingress"
	"github.com/clatter-go/clatter/internal/test/kit/ingresstest"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

func overTCP(t *testing.T, m *dns.Msg) string {
	b, err := m.Pack()
	require.NoError(t, err)
	return string(binary.BigEndian.AppendUint16(nil, uint16(len(b)))) + string(b)
}

func TestTCPClientsAreBoundedAndOthersStillGetAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipes, c, done := ingresstest.New(t), catalogOf(t, orders...), make(chan error)
		go func() { done <- Serve(t.Context(), c, nil, pipes) }()
		t.Cleanup(func() { require.NoError(t, <-done) })
		stillOpen := func(n int, request string) int {
			var conns []net.Conn
			for range n {
				conns = append(conns, pipes.Send(request))
			}
			synctest.Wait()
			return len(slices.DeleteFunc(conns, ingresstest.IsClosed))
		}
		require.Equal(t, 17, stillOpen(30, "\xff\xff"+strings.Repeat("x", 60_000)))
		require.Equal(t, tcpLimits.Conns, stillOpen(tcpLimits.Conns+10, "\x01"))

		question := new(dns.Msg).SetQuestion("orders.service.clatter.", dns.TypeA)
		unread := pipes.Send(overTCP(t, question))
		question.SetEdns0(maxDatagram, false).IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_PADDING{Padding: make([]byte, 60_000)}}
		client := dns.Conn{Conn: pipes.Send("")}
		for range 20 { // an answered question no longer counts
			require.NoError(t, client.WriteMsg(question))
			answer, err := client.ReadMsg()
			require.NoError(t, err)
			require.NotEmpty(t, answer.Answer)
			require.NotNil(t, answer.IsEdns0())
		}
		time.Sleep(ingress.PieceTime + time.Second)
		require.True(t, ingresstest.IsClosed(unread))
	})
}

func TestTheRecordsOfAQuestionAreNotExpanded(t *testing.T) {
	question := new(dns.Msg).SetQuestion(strings.Repeat(strings.Repeat("x", 60)+".", 3)+"clatter.", dns.TypeA)
	const pointerToQuestion = "c00c"
	question.Extra = []dns.RR{&dns.RFC3597{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeHIP}, Rdata: "010100016162" + strings.Repeat(pointerToQuestion, 32_000)}}
	addr, request := start(t, catalogOf(t)), overTCP(t, question)
	conn, err := dns.Dial("tcp", addr)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err = conn.Conn.Write([]byte(request))
	require.NoError(t, err)
	answer, err := conn.ReadMsg()
	require.NoError(t, err)
	runtime.ReadMemStats(&after)
	require.Equal(t, dns.RcodeFormatError, answer.Rcode)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(3<<20))
}

func TestQuestionsBeyondTheLimitGetWhatIsKnownWithoutWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		c := service.Open(cluster.Node(0), service.Config{})
		defer func() { require.NoError(t, c.Close()) }()
		for _, name := range []string{"known", "unread"} {
			_, err := c.Register(t.Context(), service.Instance{Name: name, Addr: "10.0.0.1:80"})
			require.NoError(t, err)
		}
		h := handler{t.Context(), c, true, make(chan struct{}, 1)}
		require.NotEmpty(t, h.ask("known", dns.TypeA).Answer)
		cluster.Isolate(0)
		time.Sleep(3 * time.Second) // a first read now waits a second for a quorum
		h.waiting <- struct{}{}
		require.NotEmpty(t, h.ask("known", dns.TypeA).Answer)
		require.Equal(t, dns.RcodeServerFailure, h.ask("unread", dns.TypeA).Rcode)
		<-h.waiting
		require.NotEmpty(t, h.ask("unread", dns.TypeA).Answer)
		cluster.Heal()
		time.Sleep(3 * time.Second)
	})
}
