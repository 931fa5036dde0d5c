package mesh

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// MaxFrame is the largest body of a frame.
	MaxFrame = 4 << 20
	// Silence is how long a peer may take to send the next frame.
	Silence = 15 * time.Second

	maxQueued     = 32 << 20
	frameOverhead = 32 // charged for each queued frame
	keepBuffer    = 256 << 10
	// writeBytes ends a write at the next frame boundary, where an urgent frame can get ahead.
	writeBytes = 16 << 10
	lazyDelay  = 5 * time.Millisecond
)

// Frame is one message. On the wire it is the kind, the length of the body in
// four bytes, and the body.
type Frame struct {
	Kind byte
	Body []byte
}

// Priority says which queued frames are written first. Frames of one priority keep their order.
type Priority int

// The priorities, highest first.
const (
	Urgent Priority = iota
	Normal
	Bulk
)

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

	priority  func(Frame) Priority
	taken     chan struct{} // signaled when the writer has taken frames
	receiving atomic.Uint32 // the kind of the frame that is being read

	mu     sync.Mutex
	queues [Bulk + 1][]Frame
	queued int // bytes
}

func newLink(ctx context.Context, p Peer, conn *tls.Conn, cfg *Config) *Link {
	l := &Link{Peer: p, conn: conn, reader: bufio.NewReader(conn), rewrite: cfg.Rewrite, priority: cfg.Priority,
		wake: make(chan struct{}, 1), taken: make(chan struct{}, 1), lazy: time.NewTimer(lazyDelay)}
	limitUnsent(conn.NetConn())
	l.ctx, l.stop = context.WithCancel(ctx)
	context.AfterFunc(l.ctx, func() { _ = conn.NetConn().Close() })
	return l
}

// Close ends the link. The mesh then connects again.
func (l *Link) Close() { l.stop() }

// Done is closed when the link has ended.
func (l *Link) Done() <-chan struct{} { return l.ctx.Done() }

// Send queues a frame without blocking, and keeps its body.
func (l *Link) Send(f Frame) {
	l.SendLazily(f)
	signal(l.wake)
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
	if l.queued > maxQueued {
		l.Close()
		return
	}
	if l.queued == 0 {
		l.lazy.Reset(lazyDelay)
	}
	for _, f := range frames {
		p := Urgent
		if l.priority != nil {
			p = l.priority(f)
		}
		l.queues[p] = append(l.queues[p], f)
		l.queued += frameOverhead + len(f.Body)
	}
}

// AwaitNormal returns when no frame of normal priority is queued. Only one goroutine may call it.
func (l *Link) AwaitNormal() {
	for l.ctx.Err() == nil {
		l.mu.Lock()
		n := len(l.queues[Normal])
		l.mu.Unlock()
		if n == 0 {
			return
		}
		select {
		case <-l.taken:
		case <-l.Done():
		}
	}
}

// take appends the frames of the next write.
func (l *Link) take(buf []byte) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lazy.Stop()
	for p, queue := range l.queues {
		for ; len(queue) > 0 && len(buf) < writeBytes; queue = queue[1:] {
			f := queue[0]
			buf = append(binary.BigEndian.AppendUint32(append(buf, f.Kind), uint32(len(f.Body))), f.Body...)
			l.queued -= frameOverhead + len(f.Body)
			queue[0] = Frame{}
		}
		l.queues[p] = queue
	}
	if l.queued > 0 {
		signal(l.wake)
	}
	signal(l.taken)
	return buf
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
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
		buf = l.take(buf[:0])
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
	l.receiving.Store(uint32(f.Kind))
	defer l.receiving.Store(0)
	_, err := io.ReadFull(l.reader, f.Body)
	return f, err
}

// Receiving reports whether a frame of this kind has begun to arrive and is not complete.
func (l *Link) Receiving(kind byte) bool { return l.receiving.Load() == uint32(kind) }
