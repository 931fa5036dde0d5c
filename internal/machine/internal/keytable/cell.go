package keytable

import (
	"encoding/binary"
	"math/bits"
	"unsafe"

	"github.com/clatter-go/clatter/internal/command"
)

// cell starts with one record. The layout exists only in memory:
//
//	header | key | the numbers that the flags name, 8 bytes each | value
type cell []byte

type header [headerBytes]byte

// The bytes of a header.
const (
	atFlags = iota
	atKeyLen
	atValueLen
	atBlob // index in page.blobs
	headerBytes
)

// Flags.
const (
	hasRank = 1 << iota
	hasRev
	hasCreated
	hasSession
	hasDue
	realTime
	longKey
	longValue

	numberFlags = realTime - 1
)

// Longer keys and values are in a blob.
const (
	maxKeyBytes   = 64
	maxValueBytes = 255
	maxCellBytes  = headerBytes + maxKeyBytes + 5*8 + maxValueBytes
)

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

func headerOf(r *Record) (h header) {
	h[atFlags] = flagIf(r.Rank != 0, hasRank) | flagIf(r.Rank == 0 || r.Rev|r.Created != 0, hasRev|hasCreated) |
		flagIf(r.Session != 0, hasSession) | flagIf(r.Due != 0, hasDue) | flagIf(r.Real, realTime) |
		flagIf(len(r.Key) > maxKeyBytes, longKey) | flagIf(len(r.Value) > maxValueBytes, longValue)
	if h[atFlags]&longKey == 0 {
		h[atKeyLen] = byte(len(r.Key))
	}
	if h[atFlags]&longValue == 0 {
		h[atValueLen] = byte(len(r.Value))
	}
	return h
}

func (c cell) hasBlob() bool { return c[atFlags]&(longKey|longValue) != 0 }

func (c cell) numbersAt() int { return headerBytes + int(c[atKeyLen]) }

func (c cell) valueAt() int { return c.numbersAt() + 8*bits.OnesCount8(c[atFlags]&numberFlags) }

func (c cell) size() int { return c.valueAt() + int(c[atValueLen]) }

// key does not copy. That is safe because the bytes of a key are written only once.
func (c cell) key() string {
	b := c[headerBytes:c.numbersAt()]
	return unsafe.String(unsafe.SliceData(b), len(b))
}

func (c cell) value() []byte {
	n := c[atValueLen]
	return c[c.valueAt():][:n:n]
}

func (c cell) rank() uint64 {
	if c[atFlags]&hasRank == 0 {
		return 0
	}
	return binary.LittleEndian.Uint64(c[c.numbersAt():])
}

// numbers reads all fields but Key and Value.
func (c cell) numbers(r *Record) {
	flags, b := c[atFlags], c[c.numbersAt():]
	next := func(flag byte) (n uint64) {
		if flags&flag != 0 {
			n, b = binary.LittleEndian.Uint64(b), b[8:]
		}
		return n
	}
	r.Rank, r.Rev, r.Created = next(hasRank), command.Rev(next(hasRev)), command.Rev(next(hasCreated))
	r.Session, r.Due, r.Real = command.SessionID(next(hasSession)), next(hasDue), flags&realTime != 0
}

func (c cell) setNumbers(r *Record) {
	b := c[c.numbersAt():]
	for i, n := range [...]uint64{r.Rank, uint64(r.Rev), uint64(r.Created), uint64(r.Session), r.Due} {
		if c[atFlags]>>i&1 != 0 {
			binary.LittleEndian.PutUint64(b, n)
			b = b[8:]
		}
	}
}
