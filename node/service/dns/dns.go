// Package dns answers DNS questions from a service catalogue, for programs that are not written
// in Go.
//
//	[tag.]name.service.clatter   A, AAAA and SRV
//	_name._tcp.service.clatter   the same; _tag in place of _tcp selects a tag
//
// An answer has the healthy instances of the nearest tier in random order, with a TTL of 1 s. The
// server never recurses, so forward only the domain "clatter" to it.
package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/miekg/dns"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/ingress"
	"github.com/clatter-go/clatter/node/service"
)

// Serve answers questions on udp and tcp until ctx ends, and then returns nil. Either may be nil,
// but clients need TCP for answers that do not fit a datagram. Serve closes both. It waits out a
// shortage of file descriptors or memory. After any other error of a socket, it stops and returns that.
//
// Anyone who reaches the sockets can list the addresses of a service, so bind them to loopback
// or to a private network. Serve keeps at most 1,024 TCP connections, and closes the longest idle
// one for a new one.
func Serve(ctx context.Context, c *service.Catalog, udp net.PacketConn, tcp net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var servers []*dns.Server
	waiting := make(chan struct{}, maxWaiting)
	if udp != nil {
		defer func() { _ = udp.Close() }() // Shutdown has usually closed it
		servers = append(servers, &dns.Server{
			PacketConn: udp, UDPSize: maxDatagram, Handler: handler{ctx, c, true, waiting},
			DecorateReader: retryReads(ctx),
		})
	}
	if tcp != nil {
		defer func() { _ = tcp.Close() }()                                          // likewise
		limited := ingress.Listen(retryingListener{tcp, ctx}, tcpLimits, func() {}) // a client asks again
		servers = append(servers, &dns.Server{Listener: limited, Handler: handler{ctx, c, false, waiting}, DecorateReader: reportAnswered})
	}
	// Checked only after the defers above, so that the sockets are closed in this case too.
	if c == nil || len(servers) == 0 {
		return fmt.Errorf("serve DNS: %w: it needs a catalogue and at least one socket", consensus.ErrInvalid)
	}

	errs := make([]error, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		wg.Go(func() {
			defer cancel()
			errs[i] = run(ctx, s)
		})
	}
	wg.Wait()

	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("serve DNS: %w", err)
	}
	return nil
}

// run serves until ctx ends or the server fails. A server can be shut down only after it has started.
func run(ctx context.Context, s *dns.Server) error {
	started, ended := make(chan struct{}), make(chan error, 1)
	s.NotifyStartedFunc = func() { close(started) }
	go func() { ended <- s.ActivateAndServe() }()
	select {
	case err := <-ended:
		return err
	case <-started:
	}
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return errors.Join(s.Shutdown(), <-ended)
	}
}

type handler struct {
	ctx      context.Context
	catalog  *service.Catalog
	datagram bool
	waiting  chan struct{} // a token for each question that may wait
}

// maxDatagram is the largest UDP answer. It avoids IP fragmentation.
const maxDatagram = 1232

func (h handler) ServeDNS(w dns.ResponseWriter, req *dns.Msg) {
	_ = w.WriteMsg(h.reply(req)) // the client asks again
}

func (h handler) reply(req *dns.Msg) *dns.Msg {
	m, size := new(dns.Msg).SetReply(req), dns.MinMsgSize
	opt := req.IsEdns0()
	if !h.datagram {
		size = dns.MaxMsgSize
	} else if opt != nil {
		size = min(max(int(opt.UDPSize()), size), maxDatagram)
	}
	switch {
	case opt != nil && opt.Version() != 0:
		m.Rcode = dns.RcodeBadVers
	case req.Opcode != dns.OpcodeQuery:
		m.Rcode = dns.RcodeNotImplemented
	case len(req.Question) != 1:
		m.Rcode = dns.RcodeFormatError
	default:
		h.answer(req.Question[0], m, size)
	}
	if opt != nil {
		m.SetEdns0(maxDatagram, false)
	}
	answers := len(m.Answer)
	m.Truncate(size)
	// Missing additional records are no reason to ask again, and there is nothing larger than TCP.
	m.Truncated = h.datagram && len(m.Answer) < answers
	return m
}

// answer lets a question wait for the catalogue only while fewer than maxWaiting do.
func (h handler) answer(q dns.Question, m *dns.Msg, size int) {
	ctx := h.ctx
	select {
	case h.waiting <- struct{}{}:
		defer func() { <-h.waiting }()
	default:
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		cancel()
	}
	answer(ctx, h.catalog, q, m, size)
}
