// Package mesh keeps one authenticated connection between each pair of
// replicas. It uses TLS 1.3 with pinned Ed25519 keys, accepts only the keys
// that it was given, and dials only the addresses that it was given.
//
// Of each pair, the replica with the lower key dials. Two connections therefore
// never compete, and a new one always replaces the old one.
package mesh

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

const (
	handshakeTimeout = 10 * time.Second
	maxHandshakes    = 128
	minRedial        = 20 * time.Millisecond
	maxRedial        = 500 * time.Millisecond
	warnEvery        = time.Minute
)

// Peer is another replica. One without an address is accepted but not dialed.
type Peer struct {
	Name, Addr string
	Key        ed25519.PublicKey
}

// Config describes this replica's end of the mesh.
type Config struct {
	Key      ed25519.PrivateKey
	Protocol string // both ends must name the same one
	Listener net.Listener
	Log      *slog.Logger

	// Serve reads from a link until it fails. Calls for one peer do not overlap.
	Serve func(*Link) error
	// Priority ranks each outgoing frame, if set.
	Priority func(Frame) Priority
	// Rewrite replaces each outgoing frame, if set. It injects faults.
	Rewrite func(to string, f Frame) []Frame
}

// Mesh is the set of links to the other replicas.
type Mesh struct {
	cfg  Config
	self ed25519.PublicKey
	cert tls.Certificate
	ctx  context.Context
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu         sync.Mutex
	slots      map[string]*slot // by key
	handshakes []net.Conn       // inbound, oldest first
}

// slot is the place of one peer.
type slot struct {
	Peer
	ctx     context.Context
	stop    context.CancelFunc
	serving sync.Mutex
	link    *Link // guarded by Mesh.mu
}

// New returns a mesh without peers. Close closes the listener.
func New(cfg Config) (*Mesh, error) {
	self := cfg.Key.Public().(ed25519.PublicKey)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, self, cfg.Key)
	if err != nil {
		return nil, fmt.Errorf("create the TLS certificate: %w", err)
	}
	m := &Mesh{cfg: cfg, self: self, slots: map[string]*slot{}}
	m.cert = tls.Certificate{Certificate: [][]byte{der}, PrivateKey: cfg.Key}
	m.ctx, m.stop = context.WithCancel(context.Background())
	return m, nil
}

// Listen starts to accept connections.
func (m *Mesh) Listen() { m.wg.Go(m.accept) }

// Close ends all links and waits for the calls of Serve.
func (m *Mesh) Close() {
	m.mu.Lock()
	m.stop()
	m.mu.Unlock()
	_ = m.cfg.Listener.Close()
	m.wg.Wait()
}

// SetPeers replaces the list of peers. Links to unchanged peers stay up. Of two
// entries with one key the first counts, and this replica's own is ignored.
func (m *Mesh) SetPeers(peers []Peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil {
		return
	}

	next := map[string]*slot{}
	for _, p := range peers {
		key := string(p.Key)
		if next[key] != nil || m.self.Equal(p.Key) {
			continue
		}
		old := m.slots[key]
		if old != nil && old.Name == p.Name && old.Addr == p.Addr {
			next[key] = old
			continue
		}

		s := &slot{Peer: p}
		s.ctx, s.stop = context.WithCancel(m.ctx)
		next[key] = s

		// The old slot's Serve must return before the new one's begins.
		s.serving.Lock()
		m.wg.Go(func() {
			if old != nil {
				old.serving.Lock()
				defer old.serving.Unlock()
			}
			s.serving.Unlock()
		})

		if p.Addr != "" && bytes.Compare(m.self, p.Key) < 0 {
			m.wg.Go(func() { m.redial(s) })
		}
	}

	for key, s := range m.slots {
		if next[key] != s {
			s.stop()
		}
	}
	m.slots = next
}

// Links returns the links that are up.
func (m *Mesh) Links() []*Link {
	m.mu.Lock()
	defer m.mu.Unlock()
	links := make([]*Link, 0, len(m.slots))
	for _, s := range m.slots {
		if s.link != nil {
			links = append(links, s.link)
		}
	}
	return links
}

// Broadcast sends a frame on every link.
func (m *Mesh) Broadcast(f Frame) {
	for _, l := range m.Links() {
		l.Send(f)
	}
}

func (m *Mesh) redial(s *slot) {
	var warned time.Time
	for pause := minRedial; s.ctx.Err() == nil; pause = min(2*pause, maxRedial) {
		began := time.Now()
		err := m.dial(s)
		if time.Since(began) > maxRedial {
			pause = minRedial
		}
		if pause == maxRedial && s.ctx.Err() == nil && time.Since(warned) > warnEvery {
			warned = time.Now()
			m.cfg.Log.Warn("cannot reach a replica; check that it runs with the same charter",
				"peer", s.Name, "addr", s.Addr, "err", display.Error(err))
		}
		sleep(s.ctx, pause)
	}
}

func (m *Mesh) dial(s *slot) error {
	ctx, cancel := context.WithTimeout(s.ctx, handshakeTimeout)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
	if err != nil {
		return err
	}
	defer func() { _ = raw.Close() }()
	conn := tls.Client(raw, m.tlsConfig(func(key ed25519.PublicKey) bool { return s.Key.Equal(key) }))
	if err := conn.HandshakeContext(ctx); err != nil {
		return err
	}
	return m.serve(s, conn)
}

func (m *Mesh) accept() {
	for {
		raw, err := m.cfg.Listener.Accept()
		if err == nil {
			m.beginHandshake(raw)
			m.wg.Go(func() { m.answer(raw) })
			continue
		}
		if m.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		sleep(m.ctx, maxRedial) // out of file descriptors, for example
	}
}

// beginHandshake drops the oldest handshake when there are too many, so that
// idle connections cannot keep a replica out.
func (m *Mesh) beginHandshake(raw net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.handshakes) == maxHandshakes {
		_ = m.handshakes[0].Close()
		m.handshakes = m.handshakes[1:]
	}
	m.handshakes = append(m.handshakes, raw)
}

func (m *Mesh) endHandshake(raw net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, c := range m.handshakes {
		if c == raw {
			m.handshakes = append(m.handshakes[:i], m.handshakes[i+1:]...)
			return
		}
	}
}

func (m *Mesh) answer(raw net.Conn) {
	defer func() { _ = raw.Close() }()
	ctx, cancel := context.WithTimeout(m.ctx, handshakeTimeout)
	defer cancel()
	var s *slot
	conn := tls.Server(raw, m.tlsConfig(func(key ed25519.PublicKey) bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		s = m.slots[string(key)]
		return s != nil
	}))
	err := conn.HandshakeContext(ctx)
	m.endHandshake(raw)
	if err != nil {
		m.cfg.Log.Debug("refused a connection on the peer address", "from", raw.RemoteAddr(), "err", display.Error(err))
		return
	}
	_ = m.serve(s, conn) // serve logs it
}

func (m *Mesh) tlsConfig(known func(ed25519.PublicKey) bool) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{m.cert},
		NextProtos:             []string{m.cfg.Protocol},
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, // VerifyConnection pins the key
		VerifyConnection: func(state tls.ConnectionState) error {
			if state.NegotiatedProtocol != m.cfg.Protocol {
				return errors.New("the other end is not a replica of this cluster")
			}
			key, ok := state.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
			if !ok || !known(key) {
				return errors.New("the other end's key is not the one in the charter")
			}
			return nil
		},
	}
}

// serve makes conn the peer's link, and returns when the link has ended.
func (m *Mesh) serve(s *slot, conn *tls.Conn) error {
	l := newLink(s.ctx, s.Peer, conn, &m.cfg)
	m.mu.Lock()
	if s.link != nil {
		s.link.Close()
	}
	s.link = l
	m.mu.Unlock()

	var writer sync.WaitGroup
	writer.Go(l.write)
	s.serving.Lock()
	err := l.ctx.Err()
	if err == nil {
		err = m.cfg.Serve(l)
	}
	s.serving.Unlock()
	l.Close()
	writer.Wait()

	m.mu.Lock()
	if s.link == l {
		s.link = nil
	}
	m.mu.Unlock()
	m.cfg.Log.Debug("the link to a replica ended", "peer", s.Name, "err", display.Error(err))
	return err
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
