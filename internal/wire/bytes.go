package wire

import "encoding/binary"

// Codes of msgpack for a []byte.
const (
	codeNil   = 0xc0
	codeBin8  = 0xc4
	codeBin16 = 0xc5
)

// MarshalBytes returns what [Marshal] returns for v, without reflection. It reports false for 64 KiB
// or more, where that saves nothing.
func MarshalBytes(v []byte) ([]byte, bool) {
	switch n := len(v); {
	case v == nil:
		return []byte{codeNil}, true
	case n < 1<<8:
		return append(append(make([]byte, 0, 2+n), codeBin8, byte(n)), v...), true
	case n < 1<<16:
		return append(append(make([]byte, 0, 3+n), codeBin16, byte(n>>8), byte(n)), v...), true
	}
	return nil, false
}

// UnmarshalBytes returns a copy of the value that [MarshalBytes] has encoded as b. For any other b it
// reports false, and [Unmarshal] decides.
func UnmarshalBytes(b []byte) ([]byte, bool) {
	switch {
	case len(b) == 1 && b[0] == codeNil:
		return nil, true
	case len(b) >= 2 && b[0] == codeBin8 && int(b[1]) == len(b)-2:
		b = b[2:]
	case len(b) >= 3 && b[0] == codeBin16 && int(binary.BigEndian.Uint16(b[1:])) == len(b)-3:
		b = b[3:]
	default:
		return nil, false
	}
	v := make([]byte, len(b))
	copy(v, b)
	return v, true
}
