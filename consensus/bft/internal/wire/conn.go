package wire

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
)

// Type says what the payload of a frame is.
type Type uint8

// The frames of a client. It sends Hello first.
const (
	FrameHello   Type = 1 // a ClientID
	FrameBatch   Type = 2 // a signed Batch
	FrameWait    Type = 3 // a Wait
	FrameUnwait  Type = 4 // the ID of a Wait
	FrameInquire Type = 5 // empty; in place of Hello, by a member or a replica
)

// The frames of a replica. It answers Hello with Height and Charter.
const (
	FrameHeight  Type = 16 // its block height; repeated every Heartbeat
	FrameCharter Type = 17 // its charter; repeated after an amendment
	FrameLetter  Type = 18 // a signed Letter
	FrameGrant   Type = 19 // a signed Grant
	FrameGone    Type = 20 // the Birth of a stream that can execute no more batches
	FrameReady   Type = 21 // the ID of a Wait
	FrameReport  Type = 22 // its status in JSON; the only answer to Inquire
)

const (
	// Heartbeat is how often a replica sends its height.
	Heartbeat = 2 * time.Second

	// Patience is how long a connection may make no progress before it is closed.
	Patience = 15 * time.Second

	// MaxWaits limits the watches of one member.
	MaxWaits = 4096

	maxQueued     = 2 * MaxLetter // bytes waiting to be written to one connection
	maxShared     = 64 << 20      // likewise to all connections that share a counter
	frameOverhead = 64            // charged for each queued frame
)

type frame struct {
	typ     Type
	payload []byte
}

// Conn carries frames: four bytes of length, the type and the payload. Send never blocks, so a peer
// that does not read holds up nobody.
type Conn struct {
	tls    *tls.Conn
	reader *bufio.Reader
	shared *atomic.Int64
	wake   wait.Signal

	mu       sync.Mutex
	queue    []frame
	queued   int64 // including what is being written
	draining bool
	closed   bool
}

// NewConn wraps a connection. shared counts the queued bytes of all connections of one peer. The
// owner must run WriteLoop.
func NewConn(c *tls.Conn, shared *atomic.Int64) *Conn {
	return &Conn{tls: c, reader: bufio.NewReader(c), shared: shared, wake: wait.NewSignal()}
}

// Read returns the next frame, whose payload may have limit bytes.
func (c *Conn) Read(limit int) (Type, []byte, error) {
	var head [5]byte
	if _, err := io.ReadFull(c.reader, head[:]); err != nil {
		return 0, nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if uint64(n) > uint64(limit) {
		return 0, nil, fmt.Errorf("%w: a frame of %d bytes, at most %d are allowed", ErrMalformed, n, limit)
	}
	payload := make([]byte, n)
	_, err := io.ReadFull(c.reader, payload)
	return Type(head[4]), payload, err
}

// Send queues a frame and keeps payload. It closes the connection if too much is queued.
func (c *Conn) Send(typ Type, payload []byte) {
	size := int64(len(payload) + frameOverhead)
	c.mu.Lock()
	full := c.queued+size > maxQueued || c.shared.Load()+size > maxShared
	if !full && !c.closed && !c.draining {
		c.queue = append(c.queue, frame{typ, payload})
		c.queued += size
		c.shared.Add(size)
	}
	c.mu.Unlock()
	if full {
		c.Close()
	}
	c.wake.Notify()
}

// Queued returns about how many bytes have not been written yet.
func (c *Conn) Queued() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queued
}

// WriteLoop writes the queued frames until the connection is closed.
func (c *Conn) WriteLoop() {
	defer c.Close()
	w := bufio.NewWriterSize(c.tls, 16<<10)
	for range c.wake {
		c.mu.Lock()
		frames, size, closed, last := c.queue, c.queued, c.closed, c.draining
		c.queue = nil
		c.mu.Unlock()
		if closed || c.write(w, frames) != nil || last {
			return
		}
		c.mu.Lock()
		if !c.closed {
			c.queued -= size
			c.shared.Add(-size)
		}
		c.mu.Unlock()
	}
}

func (c *Conn) write(w *bufio.Writer, frames []frame) error {
	if err := c.tls.SetWriteDeadline(time.Now().Add(Patience)); err != nil {
		return err
	}
	for _, f := range frames {
		head := append(binary.BigEndian.AppendUint32(w.AvailableBuffer(), uint32(len(f.payload))), byte(f.typ))
		_, _ = w.Write(head) // Flush returns the error
		_, _ = w.Write(f.payload)
	}
	return w.Flush()
}

// Drain closes the connection after what is queued has been written.
func (c *Conn) Drain() {
	c.mu.Lock()
	c.draining = true
	c.mu.Unlock()
	c.wake.Notify()
}

// Close ends Read and WriteLoop. It does not block.
func (c *Conn) Close() {
	c.mu.Lock()
	c.shared.Add(-c.queued)
	c.queue, c.queued, c.closed = nil, 0, true
	c.mu.Unlock()
	_ = c.tls.NetConn().Close() // tls.Conn.Close would wait to write an alert
	c.wake.Notify()
}
