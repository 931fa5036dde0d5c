package codec

import (
	"encoding/binary"
	"fmt"
)

// The encoding, by an example: Release{SpaceLock, "m", 3, 300} is
//
//	01        Space
//	01 6d     the length of Name, and Name
//	03        Target
//	ac 02     Token, seven bits to a byte and the lowest first
//
// In a list each element has its length in front, so that a reader finds the next one
// behind fields that it does not know.

// Coder walks the fields of a message once, writing them or reading them: encode and
// decode are the same lines of code and cannot drift apart.
//
// Integers are unsigned varints, strings and byte slices carry their length in front.
// Fields are only ever appended to a message: a reader that finds the end of an older
// message leaves the newer fields zero, and ignores what follows the last field it knows.
// To remove a field, or to put one in between, would give every field behind it the value
// of another.
//
// A malformed message sets Err and leaves zeros; it never panics and never allocates more
// than the message is long. What is read comes from peers and disks, and a length of 4
// GiB in five bytes would otherwise take down every node that applies it.
//
// Writing leaves the message alone, down to storing back what was there: a message such
// as the seats is shared by all who answer with it, and that would be a data race.
type Coder struct {
	Reading bool        // else writing
	Err     error       // the first thing that was wrong
	Shift   *ClockShift // of a backup that is read; nil for all else
	Reuse   bool        // a list is read into the capacity that it has
	Version uint8       // the cluster version whose fields are coded; 0 codes every field of this build
	View    *View       // writing: the view that is being made or encoded; nil for all else

	// MaxElements, unless it is 0, limits the messages in all the lists that are read.
	MaxElements int

	// Only this package may use these two, and the methods Need and Cut; see the package comment.
	Buf    []byte  // writing: what is written so far; reading: what is at hand
	Stream *Stream // reading: what follows Buf; nil if Buf is all

	thirdRelease bool   // see ThirdReleaseElement
	carried      string // the last carry that was coded in full
	elements     int    // read so far; see MaxElements

	zeros *[]byte // see DiscardValues

	observer Observer // see Observe
}

// Writer returns a coder that appends the fields of a cluster version to b. The zero Coder writes too.
func Writer(b []byte, version uint8) Coder { return Coder{Buf: b, Version: version} }

// Reader returns a coder that reads the fields of a cluster version from b.
func Reader(b []byte, version uint8) Coder { return Coder{Buf: b, Reading: true, Version: version} }

// Written returns what a writer has written.
func (c *Coder) Written() []byte { return c.Buf }

// Truncate takes back all but the first n bytes that were written.
func (c *Coder) Truncate(n int) { c.Buf = c.Buf[:n] }

// Has reports whether the fields that cluster version v added are coded.
func (c *Coder) Has(v uint8) bool { return c.Version == 0 || c.Version >= v }

// Fail keeps the first thing that is wrong and makes all that follows read zeros, so that
// callers look at Err once, at the end.
func (c *Coder) Fail(what string) {
	if c.Err == nil {
		// The text is the body of an Invalid answer, which is hashed.
		c.Err = fmt.Errorf("machine: malformed message: %s", what)
	}
	c.Buf, c.Stream = nil, nil
}

// Uint64 codes an unsigned integer, seven bits to a byte. At the end of a message it reads
// 0.
func (c *Coder) Uint64(v *uint64) {
	if !c.Reading {
		// Appending in place stores only the length. binary.AppendUvarint would store the pointer too.
		x := *v
		c.observe(x)
		for ; x >= 1<<7; x >>= 7 {
			c.Buf = append(c.Buf, byte(x)|1<<7)
		}
		c.Buf = append(c.Buf, byte(x))
		return
	}
	if c.Stream != nil && len(c.Buf) < binary.MaxVarintLen64 {
		c.Need(binary.MaxVarintLen64)
	}
	if len(c.Buf) == 0 {
		*v = 0
		return
	}
	if first := c.Buf[0]; first < 1<<7 {
		*v = uint64(first)
		c.Buf = c.Buf[1:]
		return
	}
	x, n := binary.Uvarint(c.Buf)
	if n <= 0 {
		c.Fail("integer")
		return
	}
	*v, c.Buf = x, c.Buf[n:]
}

// Int64 codes a signed integer.
func (c *Coder) Int64(v *int64) {
	u := uint64(*v<<1) ^ uint64(*v>>63) // zigzag, as in protocol buffers: small negatives stay short
	c.Uint64(&u)
	if c.Reading {
		*v = int64(u>>1) ^ -int64(u&1)
	}
}

// Uint32 refuses a number that does not fit: cut to size it would be one that nobody has
// written.
func (c *Coder) Uint32(v *uint32) {
	u := uint64(*v)
	c.Uint64(&u)
	if u > 1<<32-1 {
		c.Fail("integer above 32 bits")
		return
	}
	if c.Reading {
		*v = uint32(u)
	}
}

// Uint8 is like Uint32.
func (c *Coder) Uint8(v *uint8) {
	u := uint64(*v)
	c.Uint64(&u)
	if u > 255 {
		c.Fail("integer above 8 bits")
		return
	}
	if c.Reading {
		*v = uint8(u)
	}
}

// Bool codes 0 or 1.
func (c *Coder) Bool(v *bool) {
	var u uint64
	if *v {
		u = 1
	}
	c.Uint64(&u)
	if c.Reading {
		*v = u != 0
	}
}

// Bytes reads a slice that aliases the message: whoever keeps it copies it.
func (c *Coder) Bytes(v *[]byte) {
	n := uint64(len(*v))
	c.Uint64(&n)
	if !c.Reading {
		c.Buf = append(c.Buf, *v...)
		return
	}
	if n > uint64(len(c.Buf)) && n <= c.Remaining() {
		c.Need(n)
	}
	if n > uint64(len(c.Buf)) {
		c.Fail("length beyond the message")
		return
	}
	*v, c.Buf = c.Buf[:n:n], c.Buf[n:]
	if n == 0 {
		*v = nil
	}
}

// String writes without going through Bytes, because the conversion would copy the string.
func (c *Coder) String(v *string) {
	if !c.Reading {
		c.observe(uint64(len(*v)))
		c.Buf = binary.AppendUvarint(c.Buf, uint64(len(*v)))
		c.Buf = append(c.Buf, *v...)
		return
	}
	var raw []byte
	c.Bytes(&raw)
	*v = string(raw)
}

// Count codes the length of a list whose elements take at least one byte each. So a count
// above the rest of the message is a lie, and nothing is allocated for it.
func (c *Coder) Count(have int) int {
	n := uint64(have)
	c.Uint64(&n)
	if c.Reading && n > c.Remaining() {
		c.Fail("count beyond the message")
		return 0
	}
	return int(n)
}

// countElements is Count for a list of messages, which it holds to MaxElements.
func (c *Coder) countElements(have int) int {
	n := c.Count(have)
	if c.MaxElements == 0 {
		return n
	}
	if c.elements += n; c.elements > c.MaxElements {
		c.Fail("too many list elements")
		return 0
	}
	return n
}

// List codes a list of messages. Each element is coded with its length in front,
// so that elements, too, can gain fields.
func List[T any, P interface {
	*T
	Fields(*Coder)
}](c *Coder, v *[]T) {
	n := c.countElements(len(*v))
	var all []T
	if c.Reading {
		if c.Reuse {
			all = (*v)[:0]
		}
		*v = nil
	}
	if n == 0 {
		return
	}
	if !c.Reading {
		for i := range *v {
			c.Element(P(&(*v)[i]))
		}
		return
	}
	// Not for all at once: in memory an element takes far more than the byte that count asks for.
	if room := min(n, 4096); cap(all) < room {
		all = make([]T, 0, room)
	}
	for range n {
		var zero T
		all = append(all, zero)
		if c.Element(P(&all[len(all)-1])); c.Err != nil {
			return
		}
	}
	*v = all
}

// Element codes an element of a list, or a message inside another one, with its length in front so
// that both can gain fields. It is not generic, because List is compiled for every element type.
func (c *Coder) Element(e interface{ Fields(*Coder) }) {
	if !c.Reading {
		at := c.BeginElement()
		e.Fields(c)
		c.PrefixLength(at)
		return
	}
	var one []byte
	c.Bytes(&one)
	rest, more := c.Buf, c.Stream
	c.Buf, c.Stream = one, nil // an element cannot read on into the next
	if e.Fields(c); c.Err == nil {
		c.Buf, c.Stream = rest, more
	}
}

// NextElement returns a reader of the next element. Its errors are its own.
func (c *Coder) NextElement() Coder {
	one := Coder{Reading: true, Shift: c.Shift, Version: c.Version}
	c.Bytes(&one.Buf)
	return one
}

// BeginElement starts to write an element, and returns the position to pass to [Coder.PrefixLength].
func (c *Coder) BeginElement() (at int) {
	c.Buf = append(c.Buf, 0)
	return len(c.Buf) - 1
}

// PrefixLength puts the length in front of an element. One byte was left for it, which is enough for most
// elements, and a longer element is moved. A buffer for each element would cost more than that.
func (c *Coder) PrefixLength(at int) {
	n := len(c.Buf) - at - 1
	if n < 1<<7 {
		c.Buf[at] = byte(n)
		return
	}
	var head [binary.MaxVarintLen64]byte
	h := binary.PutUvarint(head[:], uint64(n))
	c.Buf = append(c.Buf, head[:h-1]...)
	copy(c.Buf[at+h:], c.Buf[at+1:at+1+n])
	copy(c.Buf[at:], head[:h])
}

// Uint64s codes a list of integers, which gain no fields and need no length each.
func Uint64s[T ~uint64](c *Coder, v *[]T) {
	n := c.Count(len(*v))
	if c.Reading {
		*v = nil
		if n > 0 {
			*v = make([]T, n)
		}
	}
	for i := range n {
		u := uint64((*v)[i])
		c.Uint64(&u)
		if c.Reading {
			(*v)[i] = T(u)
		}
	}
}

// Strings codes a list of strings. Like integers they need no further length around each.
func Strings(c *Coder, v *[]string) {
	n := c.Count(len(*v))
	if c.Reading {
		*v = nil
		if n > 0 {
			*v = make([]string, n)
		}
	}
	for i := range n {
		s := (*v)[i]
		if c.String(&s); c.Reading {
			(*v)[i] = s
		}
	}
}

// Optional codes whether an optional value is there, and allocates it when reading.
func Optional[T any](k *Coder, p **T) bool {
	there := *p != nil
	if k.Bool(&there); there && k.Reading {
		*p = new(T)
	}
	return there
}

// Carry codes the carry of one task in a list. The tasks of a batch share theirs, and 16 384 copies
// would not fit in a command.
func (c *Coder) Carry(v *string) {
	how := uint8(newCarry)
	switch *v {
	case "":
		how = noCarry
	case c.carried:
		how = sameCarry
	}
	switch c.Uint8(&how); how {
	case noCarry:
	case sameCarry:
		if c.Reading {
			*v = c.carried
		}
	case newCarry:
		c.String(v)
		c.carried = *v
	default:
		c.Fail("carry")
	}
}

// How a carry is coded in a message.
const (
	noCarry   = 0
	sameCarry = 1 // as the last one that was coded in full
	newCarry  = 2 // a string follows
)
