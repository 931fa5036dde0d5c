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
		c.Buf = append(c.Buf, tag)
	}
	at := len(c.Buf)
	c.Buf = append(c.Buf, make([]byte, lengthBytes)...)
	if c.View != nil {
		c.View.LengthAt = at
	}
	fields(c)
	binary.BigEndian.PutUint64(c.Buf[at:], uint64(len(c.Buf)-at-lengthBytes))
}

func (c *Coder) readSection(tag uint8, tagged bool, fields func(*Coder)) {
	c.Need(1 + lengthBytes)
	if tagged {
		if len(c.Buf) == 0 || c.Buf[0] != tag {
			c.Fail(fmt.Sprintf("section %d is missing", tag))
			return
		}
		c.Buf = c.Buf[1:]
	}
	var length uint64
	if tagged || len(c.Buf) > 0 {
		if len(c.Buf) < lengthBytes || binary.BigEndian.Uint64(c.Buf) > c.Remaining()-lengthBytes {
			c.Fail(fmt.Sprintf("section %d is longer than the snapshot", tag))
			return
		}
		length, c.Buf = binary.BigEndian.Uint64(c.Buf), c.Buf[lengthBytes:]
	}
	body := c.Cut(length)
	fields(body)
	if tagged && body.Remaining() > 0 {
		body.Fail(fmt.Sprintf("%d unread bytes in section %d", body.Remaining(), tag))
	}
	body.Skip()
	if c.Err == nil {
		c.Err = body.Err
	}
}

// Cut returns a coder for the next n bytes, which must be there. It has to be read, or skipped, before
// c is used again.
func (c *Coder) Cut(n uint64) *Coder {
	have := min(n, uint64(len(c.Buf)))
	part := &Coder{Buf: c.Buf[:have:have], Reading: true, Shift: c.Shift, Version: c.Version, thirdRelease: c.thirdRelease, zeros: c.zeros}
	c.Buf = c.Buf[have:]
	if n > have {
		part.Stream = &Stream{Reader: c.Stream.Reader, Left: n - have, step: c.Stream.step}
		c.Stream.Left -= n - have
	}
	return part
}
