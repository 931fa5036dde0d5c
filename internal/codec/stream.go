package codec

import (
	"encoding/binary"
	"errors"
	"io"
)

// Stream is the rest of a snapshot or section that a coder reads in pieces.
type Stream struct {
	Reader   io.Reader
	Left     uint64 // bytes that are not read yet
	step     uint64 // the least number of bytes to read at a time
	recycled []byte // see Recycle
}

// A state is read in about as many steps whatever its size, within these limits. So the small states of
// tests and of the simulator cross the end of the buffer in nearly every field, and a decoder that
// depends on where the buffer ends fails there as it would on a large state.
const (
	steps   = 4096
	minStep = 4
	maxStep = 64 << 10
)

// StreamReader returns a coder that reads the next size bytes of r in pieces.
func StreamReader(r io.Reader, size uint64) *Coder {
	return &Coder{Reading: true, Stream: &Stream{Reader: r, Left: size, step: min(max(size/steps, minStep), maxStep)}}
}

// Remaining is the number of bytes that are left to read.
func (c *Coder) Remaining() uint64 {
	if c.Stream == nil {
		return uint64(len(c.Buf))
	}
	return uint64(len(c.Buf)) + c.Stream.Left
}

// Peek returns the next n bytes, or all that are left, without consuming them.
func (c *Coder) Peek(n uint64) []byte {
	c.Need(n)
	return c.Buf[:min(n, uint64(len(c.Buf)))]
}

// Rest returns all bytes that are left, without consuming them.
func (c *Coder) Rest() []byte { return c.Peek(c.Remaining()) }

// Need makes the next n bytes available in c.Buf, or all that are left. It reads into new memory,
// because earlier fields may alias the old.
func (c *Coder) Need(n uint64) {
	if s := c.Stream; s != nil && s.Left > 0 && uint64(len(c.Buf)) < n {
		c.refill(make([]byte, min(max(n+binary.MaxVarintLen64, s.step), c.Remaining())))
	}
}

// Recycle says that nothing read so far is aliased any more. A loop over many records calls it so
// that one buffer serves them all.
func (c *Coder) Recycle() {
	if s := c.Stream; s != nil && s.Left > 0 && uint64(len(c.Buf)) < s.step/2 {
		if s.recycled == nil {
			s.recycled = make([]byte, min(4*s.step, c.Remaining()))
		}
		c.refill(s.recycled[:min(uint64(len(s.recycled)), c.Remaining())])
	}
}

func (c *Coder) refill(buffer []byte) {
	have := copy(buffer, c.Buf)
	c.Buf = buffer
	c.Stream.Left -= uint64(len(buffer) - have)
	if _, err := io.ReadFull(c.Stream.Reader, buffer[have:]); err != nil {
		c.Buf, c.Stream = nil, nil
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if c.Err == nil {
			c.Err = err
		}
	}
}

// ReadRaw passes the next n bytes, or all that are left, to take in pieces. take must not keep a piece.
// Like Recycle, it ends all aliases of what was read before.
func (c *Coder) ReadRaw(n uint64, take func([]byte)) {
	for n > 0 && c.Remaining() > 0 {
		c.Recycle()
		part := min(n, uint64(len(c.Buf)))
		take(c.Buf[:part])
		c.Buf, n = c.Buf[part:], n-part
	}
}

// Skip discards what is left.
func (c *Coder) Skip() { c.ReadRaw(c.Remaining(), func([]byte) {}) }
