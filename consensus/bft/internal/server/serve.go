package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/bft/internal/app"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	maxHandshakes    = 256
	handshakeTimeout = 10 * time.Second
	acceptPause      = 100 * time.Millisecond
)

// handshakes are the connections whose peer has not identified itself yet.
type handshakes struct {
	mu    sync.Mutex
	conns []*net.Conn
}

// begin makes room by closing the oldest. Refusing the newest would let idle connections lock
// every member out.
func (h *handshakes) begin(c *net.Conn) {
	var oldest *net.Conn
	h.mu.Lock()
	h.conns = append(h.conns, c)
	if len(h.conns) > maxHandshakes {
		oldest = h.conns[0]
		h.conns = slices.Delete(h.conns, 0, 1)
	}
	h.mu.Unlock()
	if oldest != nil {
		_ = (*oldest).Close()
	}
}

func (h *handshakes) end(c *net.Conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.conns = slices.DeleteFunc(h.conns, func(o *net.Conn) bool { return o == c })
}

func (s *Server) accept(l net.Listener, e Engine) {
	var anonymous handshakes
	for warned := false; ; {
		raw, err := l.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || !wait.Sleep(s.ctx, acceptPause) {
				return
			}
			if !warned {
				s.log.Warn("cannot accept clients; retrying", "addr", l.Addr(), "err", err)
			}
			warned = true
			continue
		}
		anonymous.begin(&raw)
		s.work.Go(func() {
			defer func() { _ = raw.Close() }()
			defer context.AfterFunc(s.ctx, func() { _ = raw.Close() })()
			c, err := s.handshake(raw)
			anonymous.end(&raw)
			if err == nil {
				err = s.serve(c, e)
			}
			s.log.Debug("a client's connection has ended", "addr", raw.RemoteAddr(), "err", display.Error(err))
		})
	}
}

func (s *Server) admitClient(key wire.Key) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.app.IsMember(key) && !s.app.IsReplica(key) { // a replica may only inquire
		return errors.New("the client's key is not a member's")
	}
	return nil
}

// tlsFor returns the settings for one connection. A client takes the alert that refuses its key as
// evidence that it was removed. So if the client's charter is newer, and may have added the key, the
// replica hangs up without the alert.
func (s *Server) tlsFor(raw net.Conn) *tls.Config {
	config, behind := s.tls.Clone(), false
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		s.mu.RLock()
		defer s.mu.RUnlock()
		charter, _ := s.app.Charter()
		behind = charter.Version < wire.OfferedVersion(hello)
		return config, nil
	}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		err := s.tls.VerifyConnection(state)
		if err != nil && behind {
			_ = raw.Close()
		}
		return err
	}
	return config
}

// handshake authenticates a member and reads its Hello. An inquiry ends here.
func (s *Server) handshake(raw net.Conn) (*client, error) {
	secure := tls.Server(raw, s.tlsFor(raw))
	if err := raw.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return nil, err
	}
	if err := secure.Handshake(); err != nil {
		return nil, err
	}
	c := &client{key: wire.Peer(secure.ConnectionState())}
	c.Conn = wire.NewConn(secure, s.clients.queuedFor(c.key))
	typ, hello, err := c.Read(len(c.id))
	if err != nil {
		return nil, err
	}
	if typ == wire.FrameInquire && s.report != nil {
		c.Send(wire.FrameReport, s.report())
		c.Drain()
		c.WriteLoop()
		return nil, errors.New("it only asked for the status")
	}
	if typ != wire.FrameHello || len(hello) != len(c.id) {
		return nil, fmt.Errorf("%w: the first frame is not a hello", wire.ErrMalformed)
	}
	c.id = wire.ClientID(hello)
	return c, raw.SetDeadline(time.Time{})
}

// serve returns why the connection has ended.
func (s *Server) serve(c *client, e Engine) error {
	defer c.Close()
	defer s.clients.remove(c)
	if err := s.greet(c); err != nil {
		return err
	}
	s.work.Go(c.WriteLoop)
	for {
		typ, payload, err := c.Read(MaxTx)
		if err != nil {
			return err
		}
		switch typ {
		case wire.FrameBatch:
			err = s.submit(c, e, payload)
		case wire.FrameWait:
			err = s.wait(c, payload)
		case wire.FrameUnwait:
			var id uint64
			id, err = wire.ReadNumber(payload)
			s.clients.unwait(c, id)
		default:
			err = fmt.Errorf("%w: unknown frame %d", wire.ErrMalformed, typ)
		}
		if err != nil {
			return err
		}
	}
}

// greet holds the lock, so that the client misses no amendment.
func (s *Server) greet(c *client) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.app.IsMember(c.key) || !s.clients.add(c) {
		return errors.New("the member has been removed, or has too many connections")
	}
	c.Send(wire.FrameHeight, wire.Number(s.app.Height()))
	c.Send(wire.FrameCharter, s.claimedCharter())
	return nil
}

// submit hands a batch to the engine. One that is refused for now is dropped, and the client sends
// its calls again.
func (s *Server) submit(c *client, e Engine, tx []byte) error {
	signed, err := wire.Peek(tx)
	if err != nil || signed.Kind != wire.KindBatch || signed.Signer != c.key {
		return fmt.Errorf("%w: a client may send only its own batches", wire.ErrMalformed)
	}
	switch err := s.Check(tx); {
	case err == nil:
		_ = e.Submit(tx)
	case errors.Is(err, app.ErrGone):
		var b wire.Batch
		if b.Decode(signed.Body) == nil {
			c.Send(wire.FrameHeight, wire.Number(s.Height()))
			c.Send(wire.FrameGone, wire.Number(b.Birth))
		}
	case errors.Is(err, wire.ErrMalformed), errors.Is(err, ErrSignature):
		return err
	}
	return nil
}

func (s *Server) wait(c *client, payload []byte) error {
	var w wire.Wait
	if err := w.Decode(payload); err != nil {
		return err
	}
	s.mu.RLock() // no block may come between the look and the registration
	defer s.mu.RUnlock()
	switch allowed, ready := s.app.Watchable(c.key, &w); {
	case ready:
		c.Send(wire.FrameReady, wire.Number(w.ID))
	case allowed:
		s.clients.wait(c, w)
	}
	return nil
}

// post signs and sends one block's mail, if its client is connected.
func (s *Server) post(m *app.Mail) {
	c := s.clients.find(m.Letter.Member, m.Letter.Client)
	if c == nil {
		return
	}
	faults := s.liar.current()
	if faults.Withhold {
		return
	}
	if faults.FalseAnswers {
		falsify(m)
	}
	for i := range m.Grants {
		c.Send(wire.FrameGrant, wire.Sign(wire.KindGrant, s.cluster, s.key, m.Grants[i].Encode()))
	}
	letter := wire.Sign(wire.KindLetter, s.cluster, s.key, m.Letter.Encode())
	if faults.Replay {
		c.replay(letter)
		return
	}
	c.Send(wire.FrameLetter, letter)
}

// announceCharter tells the clients the charter, and disconnects former members.
func (s *Server) announceCharter() {
	s.mu.RLock()
	defer s.mu.RUnlock()
	charter := s.claimedCharter()
	for _, c := range s.clients.all() {
		c.Send(wire.FrameCharter, charter)
		if !s.app.IsMember(c.key) {
			c.Drain()
		}
	}
}

func (s *Server) heartbeat() {
	for wait.Sleep(s.ctx, wire.Heartbeat) {
		height := wire.Number(s.Height())
		for _, c := range s.clients.all() {
			c.Send(wire.FrameHeight, height)
		}
	}
}
