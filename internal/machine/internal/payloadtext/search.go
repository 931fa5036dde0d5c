// Package payloadtext searches the payloads of tasks for a text.
package payloadtext

import (
	"bytes"
	"strconv"
)

// Has reports whether a string, a byte string, a JSON text or a decimal integer in a msgpack value contains
// the text. With skipNotes, the notes of package wire do not count.
func Has(payload, text []byte, skipNotes bool) bool {
	numeric := len(bytes.TrimLeft(text, "-0123456789")) == 0
	if !numeric && !bytes.Contains(payload, text) { // only an integer is not stored as it is written
		return false
	}

	var digits [20]byte
	s := payloadScanner{rest: payload}
	for len(s.rest) > 0 {
		skipped := skipNotes && s.atNote()
		if token := s.next(digits[:0]); !skipped && bytes.Contains(token, text) {
			return true
		}
	}
	return false
}

// payloadScanner reads the tokens of msgpack, and accepts any bytes. What it finds is a rule of the state machine,
// so it uses no library that may change.
type payloadScanner struct{ rest []byte }

// atNote reports whether the next token is a string that begins with "$" and has a needless length of 32 bits.
func (s *payloadScanner) atNote() bool {
	return len(s.rest) > 5 && string(s.rest[:3]) == "\xdb\x00\x00" && s.rest[5] == '$'
}

// next reads one token and returns its text, or nil if it has none. It appends the digits of an integer to buf.
func (s *payloadScanner) next(buf []byte) []byte {
	switch c := s.take(1)[0]; {
	case c < 0x80 || c >= 0xe0: // fixint
		return strconv.AppendInt(buf, int64(int8(c)), 10)
	case c >= 0xa0 && c <= 0xbf: // fixstr
		return s.take(uint64(c - 0xa0))
	case c >= 0xc4 && c <= 0xc6: // bin
		return s.take(s.number(1 << (c - 0xc4)))
	case c >= 0xc7 && c <= 0xc9: // ext, which may be the text form of JSON
		if doc, ok := bytes.CutPrefix(s.take(s.number(1<<(c-0xc7))+1), []byte("JJSON")); ok {
			return doc
		}
	case c == 0xca || c == 0xcb: // float
		s.take(4 << (c - 0xca))
	case c >= 0xcc && c <= 0xcf: // uint
		return strconv.AppendUint(buf, s.number(1<<(c-0xcc)), 10)
	case c >= 0xd0 && c <= 0xd3: // int
		size := uint64(1) << (c - 0xd0)
		unused := 64 - 8*size
		return strconv.AppendInt(buf, int64(s.number(size)<<unused)>>unused, 10)
	case c >= 0xd4 && c <= 0xd8: // fixext
		s.take(1<<(c-0xd4) + 1)
	case c >= 0xd9 && c <= 0xdb: // str
		return s.take(s.number(1 << (c - 0xd9)))
	case c >= 0xdc: // the length of an array or a map
		s.take(2 << (c & 1))
	}
	return nil
}

// take reads n bytes, or as many as are left.
func (s *payloadScanner) take(n uint64) []byte {
	n = min(n, uint64(len(s.rest)))
	part := s.rest[:n]
	s.rest = s.rest[n:]
	return part
}

// number reads a big-endian integer of size bytes.
func (s *payloadScanner) number(size uint64) (n uint64) {
	for _, c := range s.take(size) {
		n = n<<8 | uint64(c)
	}
	return n
}
