package wire

import (
	"encoding/binary"
	"slices"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// cursor is a position in a value that has passed [Check].
type cursor struct {
	rest  []byte
	times int // before it; see [hasZone]
}

// next steps over a scalar, or over the head of a list or a map. It returns those bytes, and how many values follow
// inside.
func (c *cursor) next() (head []byte, values int) {
	size := int(scalarSizes[c.rest[0]])
	if size == 0 {
		size, values = c.measure()
	}
	head, c.rest = c.rest[:size], c.rest[size:]
	return head, values
}

// scalarSizes has the size of each value that its first byte tells, apart from extensions, and otherwise 0.
var scalarSizes = func() (sizes [256]uint8) {
	for i := range sizes {
		switch code := byte(i); {
		case msgpcode.IsFixedNum(code):
			sizes[i] = 1
		case msgpcode.IsFixedString(code):
			sizes[i] = 1 + code&msgpcode.FixedStrMask
		case code >= msgpcode.Nil && heads[code-msgpcode.Nil].form == flat && heads[code-msgpcode.Nil].size == 0 && !msgpcode.IsExt(code):
			sizes[i] = 1 + heads[code-msgpcode.Nil].fixed
		}
	}
	return sizes
}()

// measure returns the size of any other token, and counts it if it is a time.
func (c *cursor) measure() (size, values int) {
	switch code := c.rest[0]; {
	case code <= msgpcode.FixedMapHigh:
		return 1, 2 * int(code&msgpcode.FixedMapMask)
	case code <= msgpcode.FixedArrayHigh:
		return 1, int(code & msgpcode.FixedArrayMask)
	case hasZone(c.rest):
		c.times++
	}

	h, declared := heads[c.rest[0]-msgpcode.Nil], 0
	size = 1 + int(h.size)
	for _, b := range c.rest[1:size] {
		declared = declared<<8 | int(b)
	}
	if n := int(h.fixed) + declared*int(h.times); h.form != nested {
		return size + n, 0
	}
	return size, declared * int(h.times)
}

// take steps over the next value and returns its encoding.
func (c *cursor) take() []byte {
	from := c.rest
	c.skip(1)
	return from[:len(from)-len(c.rest)]
}

func (c *cursor) skip(values int) {
	for ; values > 0; values-- {
		if !c.skipScalar() {
			_, inside := c.next()
			values += inside
		}
	}
}

// skipScalar steps over the next value if it is among [scalarSizes].
func (c *cursor) skipScalar() bool {
	size := scalarSizes[c.rest[0]]
	c.rest = c.rest[size:]
	return size > 0
}

// hasZone reports whether a checked value begins with a time that is not zero. Only those are counted.
func hasZone(b []byte) bool { return isTimestamp(b) && !startsWith(b, zeroTime) }

// isTimestamp reports whether a checked value begins with the encoding of a time.Time.
func isTimestamp(b []byte) bool {
	const extension = 0xff
	return ((b[0] == msgpcode.FixExt4 || b[0] == msgpcode.FixExt8) && b[1] == extension) || (b[0] == msgpcode.Ext8 && b[2] == extension)
}

func isArray(first byte) bool {
	return msgpcode.IsFixedArray(first) || first == msgpcode.Array16 || first == msgpcode.Array32
}

func isContainer(first byte) bool { return isMap(first) || isArray(first) }

// elementsOf returns the elements of an array, or the keys and values of a map in turn. It returns nil
// unless the first byte of b is of that kind.
func elementsOf(b []byte, isKind func(byte) bool) (elements [][]byte) {
	if len(b) == 0 || !isKind(b[0]) {
		return nil
	}

	c := cursor{rest: b}
	for _, count := c.next(); count > 0; count-- {
		elements = append(elements, c.take())
	}
	return elements
}

// appendMapHead appends the shortest head for a map within [MaxElements].
func appendMapHead(b []byte, entries int) []byte {
	if entries <= int(msgpcode.FixedMapMask) {
		return append(b, msgpcode.FixedMapLow|byte(entries))
	}
	return binary.BigEndian.AppendUint16(append(b, msgpcode.Map16), uint16(entries))
}

// edit replaces the bytes from one offset of an encoding to another.
type edit struct {
	from, to int
	with     []byte
}

// edited returns the part of b from one offset to another, with edits that lie in it and do not overlap.
func edited(b []byte, from, to int, edits []edit) []byte {
	if len(edits) == 0 {
		return b[from:to]
	}

	slices.SortStableFunc(edits, func(a, b edit) int { return a.from - b.from })
	size := to - from
	for _, e := range edits {
		size += len(e.with) - (e.to - e.from)
	}

	out := make([]byte, 0, size)
	for _, e := range edits {
		out, from = append(append(out, b[from:e.from]...), e.with...), e.to
	}
	return append(out, b[from:to]...)
}
