package machine

import (
	"encoding/binary"
	"errors"
	"io"
)

// stream is the rest of a snapshot or section that a coder reads in pieces.
type stream struct {
	from   io.Reader
	left   uint64 // bytes that are not read yet
	buffer []byte // see recycle
}

// remaining is the number of bytes that are left to read.
func (c *coder) remaining() uint64 {
	if c.stream == nil {
		return uint64(len(c.b))
	}
	return uint64(len(c.b)) + c.stream.left
}

// need makes the next n bytes available in c.b, or all that are left. It reads into new memory,
// because earlier fields may alias the old.
func (c *coder) need(n uint64) {
	if s := c.stream; s != nil && s.left > 0 && uint64(len(c.b)) < n {
		c.refill(make([]byte, min(max(n+binary.MaxVarintLen64, sliceBytes), c.remaining())))
	}
}

// recycle says that nothing read so far is aliased any more. A loop over many records calls it so
// that one buffer serves them all.
func (c *coder) recycle() {
	if s := c.stream; s != nil && s.left > 0 && len(c.b) < sliceBytes/2 {
		if s.buffer == nil {
			s.buffer = make([]byte, min(4*sliceBytes, c.remaining()))
		}
		c.refill(s.buffer[:min(uint64(len(s.buffer)), c.remaining())])
	}
}

func (c *coder) refill(buffer []byte) {
	have := copy(buffer, c.b)
	c.b = buffer
	c.stream.left -= uint64(len(buffer) - have)
	if _, err := io.ReadFull(c.stream.from, buffer[have:]); err != nil {
		c.b, c.stream = nil, nil
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if c.err == nil {
			c.err = err
		}
	}
}

// cut returns a coder for the next n bytes, which must be there. It has to be read, or skipped, before
// c is used again.
func (c *coder) cut(n uint64) *coder {
	have := min(n, uint64(len(c.b)))
	part := &coder{b: c.b[:have:have], reading: true, moved: c.moved, version: c.version}
	if c.b = c.b[have:]; n > have {
		part.stream = &stream{from: c.stream.from, left: n - have}
		c.stream.left -= n - have
	}
	return part
}

// skip discards what is left.
func (c *coder) skip() {
	for c.remaining() > 0 {
		c.b = nil
		c.recycle()
	}
}
