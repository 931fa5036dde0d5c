package codec

import (
	"bytes"
	"slices"
)

// MinShared is the length from which sharing a value saves enough memory to be worth its allocations.
const MinShared = 256

// Spliced is an encoding that refers to its large values instead of holding copies of them. It never changes.
type Spliced struct {
	rest   []byte // the encoding without the values
	values []splice
	few    [2]splice // the array of values, if they fit
	short  [96]byte  // likewise of rest: a change of a key has the key twice, and four revisions of nine bytes
}

type splice struct {
	at    int // in Spliced.rest
	value []byte
}

// Splice returns a copy of encoded that shares the memory of the given values, or nil if none is worth
// sharing. The values are given in the order in which they occur, and must never be written to.
//
// It searches for their bytes, so the result equals encoded whatever the layout is.
func Splice(encoded []byte, values ...[]byte) *Spliced {
	found := make([]splice, 0, 4)
	end, shared := 0, 0
	for _, value := range values {
		if len(value) < MinShared {
			continue
		}
		if i := bytes.Index(encoded[end:], value); i >= 0 {
			found = append(found, splice{end + i - shared, value})
			end += i + len(value)
			shared += len(value)
		}
	}
	if len(found) == 0 {
		return nil
	}

	s := new(Spliced)
	rest := s.short[:0]
	if n := len(encoded) - shared; n > len(s.short) {
		rest = make([]byte, 0, n)
	}
	for _, v := range found {
		gap := v.at - len(rest)
		rest = append(rest, encoded[:gap]...)
		encoded = encoded[gap+len(v.value):]
	}
	s.rest = append(rest, encoded...)
	s.values = append(s.few[:0], found...)
	return s
}

// Len returns the length of the encoding. A nil Spliced is empty.
func (s *Spliced) Len() int {
	if s == nil {
		return 0
	}
	n := len(s.rest)
	for _, v := range s.values {
		n += len(v.value)
	}
	return n
}

// AppendTo appends the encoding to b.
func (s *Spliced) AppendTo(b []byte) []byte {
	if s == nil {
		return b
	}
	b = slices.Grow(b, s.Len())
	from := 0
	for _, v := range s.values {
		b = append(b, s.rest[from:v.at]...)
		b = append(b, v.value...)
		from = v.at
	}
	return append(b, s.rest[from:]...)
}
