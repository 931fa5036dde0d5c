package mesh

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// MaxFrame is the largest body of a frame.
	MaxFrame = 4 << 20
	// Silence is how long a peer may take to send the next frame.
	Silence = 15 * time.Second

	maxQueued  = 32 << 20
	keepBuffer = 256 << 10
	lazyDelay  = 5 * time.Millisecond
)

// Frame is one message. On the wire it is the kind, the length of the body in
// four bytes, and the body.
type Frame struct {
	Kind byte
	Body []byte
}

// Link is a connection to one peer. It never drops a frame while it is up: if
// the peer reads too slowly, the link is closed.
type Link struct {
	Peer
	ctx     context.Context
	stop    context.CancelFunc
	conn    *tls.Conn
	reader  *bufio.Reader
	rewrite func(string, Frame) []Frame
	wake    chan struct{}
	lazy    *time.Timer

	mu     sync.Mutex
	queued []byte
}

func newLink(ctx context.Context, p Peer, conn *tls.Conn, rewrite func(string, Frame) []Frame) *Link {
	l := &Link{Peer: p, conn: conn, reader: bufio.NewReader(conn), rewrite: rewrite,
		wake: make(chan struct{}, 1), lazy: time.NewTimer(lazyDelay)}
	l.ctx, l.stop = context.WithCancel(ctx)
	context.AfterFunc(l.ctx, func() { _ = conn.NetConn().Close() })
	return l
}

// Close ends the link. The mesh then connects again.
func (l *Link) Close() { l.stop() }

// Done is closed when the link has ended.
func (l *Link) Done() <-chan struct{} { return l.ctx.Done() }

// Send queues a frame without blocking.
func (l *Link) Send(f Frame) {
	l.SendLazily(f)
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// SendLazily is Send for a frame that may wait a few milliseconds to share a
// packet with the next one.
func (l *Link) SendLazily(f Frame) {
	frames := []Frame{f}
	if l.rewrite != nil {
		frames = l.rewrite(l.Name, f)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queued) > maxQueued {
		l.Close()
		return
	}
	if len(l.queued) == 0 {
		l.lazy.Reset(lazyDelay)
	}
	for _, f := range frames {
		l.queued = binary.BigEndian.AppendUint32(append(l.queued, f.Kind), uint32(len(f.Body)))
		l.queued = append(l.queued, f.Body...)
	}
}

func (l *Link) write() {
	defer l.Close()
	var buf []byte
	for {
		select {
		case <-l.Done():
			return
		case <-l.wake:
		case <-l.lazy.C:
		}
		if cap(buf) > keepBuffer {
			buf = nil
		}
		l.mu.Lock()
		buf, l.queued = l.queued, buf[:0]
		l.lazy.Stop()
		l.mu.Unlock()
		if len(buf) == 0 {
			continue
		}
		if _, err := l.conn.Write(buf); err != nil {
			return
		}
	}
}

// Read returns the next frame. Only Serve may call it.
func (l *Link) Read() (Frame, error) {
	if err := l.ctx.Err(); err != nil {
		return Frame{}, err
	}
	if err := l.conn.SetReadDeadline(time.Now().Add(Silence)); err != nil {
		return Frame{}, err
	}
	var head [5]byte
	if _, err := io.ReadFull(l.reader, head[:]); err != nil {
		return Frame{}, err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > MaxFrame {
		return Frame{}, fmt.Errorf("a frame of %d bytes exceeds the limit of %d", size, MaxFrame)
	}
	f := Frame{Kind: head[0], Body: make([]byte, size)}
	_, err := io.ReadFull(l.reader, f.Body)
	return f, err
}
