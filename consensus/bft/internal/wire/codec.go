// Package wire has the formats of Byzantine mode: what members and replicas sign, and the frames
// and TLS settings of the connections between them.
//
// Every decoder takes hostile input. It never panics, rejects trailing bytes, and checks each count
// against a limit before it allocates.
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrMalformed matches every error of a decoder.
var ErrMalformed = errors.New("malformed")

// Writer appends fields. Integers are varints, and strings have their length in front.
type Writer []byte

// Uint appends an integer.
func (w *Writer) Uint(v uint64) { *w = binary.AppendUvarint(*w, v) }

// Count appends the length of a list.
func (w *Writer) Count(n int) { w.Uint(uint64(n)) }

// Flag appends a boolean.
func (w *Writer) Flag(v bool) {
	if v {
		w.Uint(1)
	} else {
		w.Uint(0)
	}
}

// Bytes appends b with its length.
func (w *Writer) Bytes(b []byte) { w.Count(len(b)); *w = append(*w, b...) }

// Text appends s with its length.
func (w *Writer) Text(s string) { w.Count(len(s)); *w = append(*w, s...) }

// Fixed appends b without its length.
func (w *Writer) Fixed(b []byte) { *w = append(*w, b...) }

// Reader reads what a Writer wrote. After the first error it returns zeros.
type Reader struct {
	rest []byte
	err  error
}

// NewReader returns a reader whose byte slices alias b.
func NewReader(b []byte) *Reader { return &Reader{rest: b} }

// Fail records an error, unless there is one already.
func (r *Reader) Fail(why string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s", ErrMalformed, why)
	}
	r.rest = nil
}

// OK reports whether there has been no error.
func (r *Reader) OK() bool { return r.err == nil }

// End returns the first error. Unread bytes are one.
func (r *Reader) End() error {
	if len(r.rest) > 0 {
		r.Fail("trailing bytes")
	}
	return r.err
}

// Uint reads an integer in its shortest encoding.
func (r *Reader) Uint() uint64 {
	v, n := binary.Uvarint(r.rest)
	switch {
	case n == 0:
		r.Fail("truncated")
		return 0
	case n < 0 || (n > 1 && r.rest[n-1] == 0):
		r.Fail("invalid integer")
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *Reader) upTo(limit uint64) uint64 {
	v := r.Uint()
	if v > limit {
		r.Fail("number out of range")
		return 0
	}
	return v
}

// Byte reads an integer below 256.
func (r *Reader) Byte() uint8 { return uint8(r.upTo(255)) }

// Flag reads a boolean.
func (r *Reader) Flag() bool { return r.upTo(1) == 1 }

// Count reads the length of a list of at most limit elements, each of at least one byte.
func (r *Reader) Count(limit int) int {
	n := r.upTo(uint64(limit))
	if n > uint64(len(r.rest)) {
		r.Fail("truncated")
		return 0
	}
	return int(n)
}

// Bytes reads a byte string. An empty one is nil.
func (r *Reader) Bytes() []byte {
	n := r.Uint()
	if n > uint64(len(r.rest)) {
		r.Fail("truncated")
		return nil
	}
	if n == 0 {
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// Text reads a string.
func (r *Reader) Text() string { return string(r.Bytes()) }

// Fixed fills dst.
func (r *Reader) Fixed(dst []byte) {
	if len(r.rest) < len(dst) {
		r.Fail("truncated")
		return
	}
	r.rest = r.rest[copy(dst, r.rest):]
}
