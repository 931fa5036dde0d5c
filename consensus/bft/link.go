package bft

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	firstRedial = 50 * time.Millisecond
	lastRedial  = time.Second
)

var errRefused = errors.New("it refuses this key, which is not a member's in its charter")

// link is the connection to one replica, and what that replica has claimed. Its size is fixed, so
// a replica cannot fill the client's memory.
type link struct {
	Replica
	key  wire.Key
	stop context.CancelFunc

	// cluster.mu guards the rest.
	conn    *wire.Conn // nil until the replica has sent its charter
	failure string     // why the last connection ended
	refused uint64     // the client's charter version, if the last connection ended with a refusal of the key
	silent  bool       // it has accepted a connection and not answered the handshake
	height  uint64
	charter [sha256.Size]byte
	gone    bool // it says that the current stream has been forgotten
	letters digests
}

func (l *link) up() bool { return l.conn != nil }

// maintain keeps a link connected until ctx ends. It backs off only while the replica does not admit
// the client: on a network that keeps cutting connections, longer pauses would cost the sessions.
func (c *cluster) maintain(ctx context.Context, l *link) {
	retry := wait.Backoff{First: firstRedial, Max: lastRedial}
	for ctx.Err() == nil {
		began := time.Now()
		c.mu.Lock()
		version := c.charter.Version
		c.mu.Unlock()
		err := c.connect(ctx, l, version)
		c.mu.Lock()
		admitted := l.up()
		l.conn, l.refused = nil, 0
		if ctx.Err() == nil {
			l.failure = display.Text(err.Error())
			if errors.Is(err, errRefused) {
				c.heardRefusal(l, version)
			}
		}
		c.mu.Unlock()
		if admitted || time.Since(began) > wire.Heartbeat {
			retry.Reset()
		}
		retry.Sleep(ctx)
	}
}

// open calls the dialer, which may be the user's.
func (c *cluster) open(ctx context.Context, addr string) (raw net.Conn, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the dialer panicked: %v", p)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, wire.Patience)
	defer cancel()
	if raw, err = c.dial(ctx, addr); raw == nil && err == nil {
		err = errors.New("the dialer returned no connection")
	}
	return raw, err
}

// connect runs one connection and returns why it ended. version is that of the client's charter.
func (c *cluster) connect(ctx context.Context, l *link, version uint64) error {
	config, err := wire.TLS(c.key, func(peer wire.Key) error {
		if peer != l.key {
			return errors.New("it does not have the key that the charter lists for it")
		}
		return nil
	})
	if err != nil {
		return err
	}
	wire.OfferVersion(config, version)

	raw, err := c.open(ctx, l.Addr)
	// A replica that accepts the connection counts as silent until it answers the handshake.
	c.setSilent(l, err == nil)
	if err != nil {
		return err
	}

	secure := tls.Client(raw, config)
	conn := wire.NewConn(secure, new(atomic.Int64))
	var writer sync.WaitGroup
	defer writer.Wait()
	defer conn.Close()
	defer context.AfterFunc(ctx, conn.Close)()

	if err := raw.SetDeadline(time.Now().Add(wire.Patience)); err != nil {
		return err
	}
	err = secure.Handshake()
	c.setSilent(l, errors.Is(err, os.ErrDeadlineExceeded))
	if err != nil {
		return err
	}

	writer.Go(conn.WriteLoop)
	conn.Send(wire.FrameHello, c.id[:])

	for first := true; ; first = false {
		typ, payload, err := conn.Read(wire.MaxLetter)
		switch {
		case wire.KeyRefused(err):
			return errRefused
		case err != nil && first:
			return fmt.Errorf("it did not admit this client (it may not have charter version %d yet, or the member has too many clients): %w", version, err)
		case err != nil:
			return err
		}

		if err := errors.Join(c.receive(l, conn, typ, payload), raw.SetReadDeadline(time.Now().Add(wire.Patience))); err != nil {
			return err
		}
	}
}

func (c *cluster) setSilent(l *link, silent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l.silent = silent
}

// heardRefusal counts a replica's refusal of the key. c.mu is held.
func (c *cluster) heardRefusal(l *link, version uint64) {
	l.refused = version
	err := c.removed()
	if err == nil {
		return
	}
	c.greeted.Notify()
	for _, k := range c.calls.byID {
		if k.refusable() {
			k.err = err
			c.calls.finish(k)
		}
	}
}

// removed returns a *KeyError while f+1 replicas refuse the key. One of them is honest, and its
// charter is at least as new as the client's. c.mu is held.
func (c *cluster) removed() error {
	n := c.count(func(l *link) bool { return l.refused == c.charter.Version })
	if n < c.enough() {
		return nil
	}
	return &KeyError{fmt.Sprintf(
		"%d replicas refuse the key of member %s: an amendment has removed it, or the cluster's charter never had it",
		n, display.Quote(c.member))}
}

// receive handles one frame. An error ends the connection.
func (c *cluster) receive(l *link, conn *wire.Conn, typ wire.Type, payload []byte) error {
	switch typ {
	case wire.FrameLetter:
		return c.signedLetter(l, payload)
	case wire.FrameGrant:
		return c.signedGrant(l, payload)
	case wire.FrameCharter:
		return c.greeting(l, conn, payload)
	}
	n, err := wire.ReadNumber(payload)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch typ {
	case wire.FrameHeight:
		l.height = n
	case wire.FrameGone:
		c.heardGone(l, n)
	case wire.FrameReady:
		c.heardReady(l, n)
	default:
		return fmt.Errorf("%w: unknown frame %d", wire.ErrMalformed, typ)
	}
	return nil
}

func (c *cluster) greeting(l *link, conn *wire.Conn, charter []byte) error {
	if len(charter) > wire.MaxCharter {
		return fmt.Errorf("%w: a charter of %d bytes", wire.ErrMalformed, len(charter))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.conn == nil {
		l.conn, l.refused = conn, 0
		for _, w := range c.waits {
			conn.Send(wire.FrameWait, w.request)
		}
		c.sendable.Notify()
	}
	c.heardCharter(l, charter)
	return nil
}

// broadcast queues a frame for every connected replica. c.mu is held.
func (c *cluster) broadcast(typ wire.Type, payload []byte) {
	for _, l := range c.links {
		if l.up() {
			l.conn.Send(typ, payload)
		}
	}
}
