package codec

import (
	"encoding/binary"
	"fmt"
)

// lengthBytes is fixed so that a section can be written in place, without a copy.
const lengthBytes = 8

// Section codes one section of a snapshot: its tag if it is tagged, its length, and its fields. A
// tagged section must be present and must be read to its end. An untagged one is empty if it is
// missing, and its unread bytes are ignored.
func (c *Coder) Section(tag uint8, tagged bool, fields func(*Coder)) {
	if c.Reading {
		c.readSection(tag, tagged, fields)
		return
	}
	if tagged {
		c.buf = append(c.buf, tag)
	}
	at := len(c.buf)
	c.buf = append(c.buf, make([]byte, lengthBytes)...)
	if c.View != nil {
		c.View.lengthAt = at
	}
	fields(c)
	binary.BigEndian.PutUint64(c.buf[at:], uint64(len(c.buf)-at-lengthBytes))
}

func (c *Coder) readSection(tag uint8, tagged bool, fields func(*Coder)) {
	c.need(1 + lengthBytes)
	if tagged {
		if len(c.buf) == 0 || c.buf[0] != tag {
			c.Fail(fmt.Sprintf("section %d is missing", tag))
			return
		}
		c.buf = c.buf[1:]
	}
	var length uint64
	if tagged || len(c.buf) > 0 {
		if len(c.buf) < lengthBytes || binary.BigEndian.Uint64(c.buf) > c.Remaining()-lengthBytes {
			c.Fail(fmt.Sprintf("section %d is longer than the snapshot", tag))
			return
		}
		length, c.buf = binary.BigEndian.Uint64(c.buf), c.buf[lengthBytes:]
	}
	body := c.cut(length)
	fields(body)
	if tagged && body.Remaining() > 0 {
		body.Fail(fmt.Sprintf("%d unread bytes in section %d", body.Remaining(), tag))
	}
	if body.Skip(); c.Err == nil {
		c.Err = body.Err
	}
}

// cut returns a coder for the next n bytes, which must be there. It has to be read, or skipped, before
// c is used again.
func (c *Coder) cut(n uint64) *Coder {
	have := min(n, uint64(len(c.buf)))
	part := &Coder{buf: c.buf[:have:have], Reading: true, Shift: c.Shift, Version: c.Version, thirdRelease: c.thirdRelease}
	if c.buf = c.buf[have:]; n > have {
		part.stream = &stream{reader: c.stream.reader, left: n - have, step: c.stream.step}
		c.stream.left -= n - have
	}
	return part
}
