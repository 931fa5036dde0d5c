package codec

import (
	"encoding/binary"
	"errors"
	"io"
)

// Stream is the rest of a snapshot or section that a coder reads in pieces.
type Stream struct {
	Reader io.Reader
	Left   uint64 // bytes that are not read yet
	buffer []byte // see Recycle
}

// Remaining is the number of bytes that are left to read.
func (c *Coder) Remaining() uint64 {
	if c.Stream == nil {
		return uint64(len(c.Buf))
	}
	return uint64(len(c.Buf)) + c.Stream.Left
}

// Need makes the next n bytes available in c.Buf, or all that are left. It reads into new memory,
// because earlier fields may alias the old.
func (c *Coder) Need(n uint64) {
	if s := c.Stream; s != nil && s.Left > 0 && uint64(len(c.Buf)) < n {
		c.refill(make([]byte, min(max(n+binary.MaxVarintLen64, sliceBytes), c.Remaining())))
	}
}

// Recycle says that nothing read so far is aliased any more. A loop over many records calls it so
// that one buffer serves them all.
func (c *Coder) Recycle() {
	if s := c.Stream; s != nil && s.Left > 0 && len(c.Buf) < sliceBytes/2 {
		if s.buffer == nil {
			s.buffer = make([]byte, min(4*sliceBytes, c.Remaining()))
		}
		c.refill(s.buffer[:min(uint64(len(s.buffer)), c.Remaining())])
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

// Cut returns a coder for the next n bytes, which must be there. It has to be read, or skipped, before
// c is used again.
func (c *Coder) Cut(n uint64) *Coder {
	have := min(n, uint64(len(c.Buf)))
	part := &Coder{Buf: c.Buf[:have:have], Reading: true, Shift: c.Shift, Version: c.Version}
	if c.Buf = c.Buf[have:]; n > have {
		part.Stream = &Stream{Reader: c.Stream.Reader, Left: n - have}
		c.Stream.Left -= n - have
	}
	return part
}

// Skip discards what is left.
func (c *Coder) Skip() {
	for c.Remaining() > 0 {
		c.Buf = nil
		c.Recycle()
	}
}
