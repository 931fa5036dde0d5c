package machine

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

// coder walks the fields of a message once, writing them or reading them: encode and
// decode are the same lines of code and cannot drift apart.
//
// Integers are unsigned varints, strings and byte slices carry their length in front.
// Fields are only ever appended to a message: a reader that finds the end of an older
// message leaves the newer fields zero, and ignores what follows the last field it knows.
// To remove a field, or to put one in between, would give every field behind it the value
// of another.
//
// A malformed message sets err and leaves zeros; it never panics and never allocates more
// than the message is long. What is read comes from peers and disks, and a length of 4
// GiB in five bytes would otherwise take down every node that applies it.
//
// Writing leaves the message alone, down to storing back what was there: a message such
// as the seats is shared by all who answer with it, and that would be a data race.
type coder struct {
	b       []byte  // writing: what is written so far; reading: what is left
	reading bool    // else writing
	err     error   // the first thing that was wrong
	moved   *clocks // of a backup that is read; nil for all else
	reuse   bool    // a list is read into the capacity that it has
	version uint8   // the cluster version whose fields are coded; 0 codes every field of this build
	carried string  // the last carry that was coded in full

	view   *View   // writing: the view that is being made or encoded; nil for all else
	stream *stream // reading: what follows b; nil if b is all
}

// has reports whether the fields that cluster version v added are coded.
func (c *coder) has(v uint8) bool { return c.version == 0 || c.version >= v }

// fail keeps the first thing that is wrong and makes all that follows read zeros, so that
// callers look at err once, at the end.
func (c *coder) fail(what string) {
	if c.err == nil {
		c.err = fmt.Errorf("machine: malformed message: %s", what)
	}
	c.b, c.stream = nil, nil
}

// u64 codes an unsigned integer, seven bits to a byte. At the end of a message it reads
// 0.
func (c *coder) u64(v *uint64) {
	if !c.reading {
		c.b = binary.AppendUvarint(c.b, *v)
		return
	}
	if c.stream != nil && len(c.b) < binary.MaxVarintLen64 {
		c.need(binary.MaxVarintLen64)
	}
	if len(c.b) == 0 {
		*v = 0
		return
	}
	x, n := binary.Uvarint(c.b)
	if n <= 0 {
		c.fail("integer")
		return
	}
	*v, c.b = x, c.b[n:]
}

func (c *coder) i64(v *int64) {
	u := uint64(*v<<1) ^ uint64(*v>>63) // zigzag, as in protocol buffers: small negatives stay short
	c.u64(&u)
	if c.reading {
		*v = int64(u>>1) ^ -int64(u&1)
	}
}

// u32 and u8 refuse a number that does not fit: cut to size it would be one that nobody has
// written.
func (c *coder) u32(v *uint32) {
	u := uint64(*v)
	c.u64(&u)
	if u > 1<<32-1 {
		c.fail("integer above 32 bits")
		return
	}
	if c.reading {
		*v = uint32(u)
	}
}

func (c *coder) u8(v *uint8) {
	u := uint64(*v)
	c.u64(&u)
	if u > 255 {
		c.fail("integer above 8 bits")
		return
	}
	if c.reading {
		*v = uint8(u)
	}
}

func (c *coder) flag(v *bool) {
	var u uint64
	if *v {
		u = 1
	}
	c.u64(&u)
	if c.reading {
		*v = u != 0
	}
}

// bytes reads a slice that aliases the message: whoever keeps it copies it.
func (c *coder) bytes(v *[]byte) {
	n := uint64(len(*v))
	c.u64(&n)
	if !c.reading {
		c.b = append(c.b, *v...)
		return
	}
	if n > uint64(len(c.b)) && n <= c.remaining() {
		c.need(n)
	}
	if n > uint64(len(c.b)) {
		c.fail("length beyond the message")
		return
	}
	*v, c.b = c.b[:n:n], c.b[n:]
	if n == 0 {
		*v = nil
	}
}

// str writes without going through bytes, because the conversion would copy the string.
func (c *coder) str(v *string) {
	if !c.reading {
		c.b = binary.AppendUvarint(c.b, uint64(len(*v)))
		c.b = append(c.b, *v...)
		return
	}
	var raw []byte
	c.bytes(&raw)
	*v = string(raw)
}

// count codes the length of a list whose elements take at least one byte each. So a count
// above the rest of the message is a lie, and nothing is allocated for it.
func (c *coder) count(have int) int {
	n := uint64(have)
	c.u64(&n)
	if c.reading && n > c.remaining() {
		c.fail("count beyond the message")
		return 0
	}
	return int(n)
}

// list codes a list of messages. Each element is coded with its length in front,
// so that elements, too, can gain fields.
func list[T any, P interface {
	*T
	fields(*coder)
}](c *coder, v *[]T) {
	n := c.count(len(*v))
	var all []T
	if c.reading {
		if c.reuse {
			all = (*v)[:0]
		}
		*v = nil
	}
	if n == 0 {
		return
	}
	if !c.reading {
		for i := range *v {
			c.element(P(&(*v)[i]))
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
		if c.element(P(&all[len(all)-1])); c.err != nil {
			return
		}
	}
	*v = all
}

// element codes one element of a list. It is not generic, because list is compiled for every
// element type.
func (c *coder) element(e interface{ fields(*coder) }) {
	if !c.reading {
		at := len(c.b)
		c.b = append(c.b, 0)
		e.fields(c)
		c.prefix(at)
		return
	}
	var one []byte
	c.bytes(&one)
	rest, more := c.b, c.stream
	c.b, c.stream = one, nil // an element cannot read on into the next
	if e.fields(c); c.err == nil {
		c.b, c.stream = rest, more
	}
}

// prefix puts the length of what was written behind c.b[at] there: one byte was left
// for it, enough for most elements, and a longer one is moved. A buffer of its own for
// each element would cost more than that.
func (c *coder) prefix(at int) {
	n := len(c.b) - at - 1
	if n < 1<<7 {
		c.b[at] = byte(n)
		return
	}
	var head [binary.MaxVarintLen64]byte
	h := binary.PutUvarint(head[:], uint64(n))
	c.b = append(c.b, head[:h-1]...)
	copy(c.b[at+h:], c.b[at+1:at+1+n])
	copy(c.b[at:], head[:h])
}

// u64s codes a list of integers, which gain no fields and need no length each.
func u64s[T ~uint64](c *coder, v *[]T) {
	n := c.count(len(*v))
	if c.reading {
		*v = nil
		if n > 0 {
			*v = make([]T, n)
		}
	}
	for i := range n {
		u := uint64((*v)[i])
		c.u64(&u)
		if c.reading {
			(*v)[i] = T(u)
		}
	}
}

// strs codes a list of strings. Like integers they need no further length around each.
func strs(c *coder, v *[]string) {
	n := c.count(len(*v))
	if c.reading {
		*v = nil
		if n > 0 {
			*v = make([]string, n)
		}
	}
	for i := range n {
		s := (*v)[i]
		if c.str(&s); c.reading {
			(*v)[i] = s
		}
	}
}

// Message is anything of this package that travels or is stored as bytes.
type Message interface{ fields(*coder) }

// Append appends the encoding of m to b.
func Append(b []byte, m Message) []byte {
	c := coder{b: b}
	m.fields(&c)
	return c.b
}

// Encode returns the encoding of m. Most messages fit in what it begins with: growing
// from nothing would allocate four times on the way there.
func Encode(m Message) []byte {
	size := 64
	if c, ok := m.(*Txn); ok { // values are often larger
		size = 16
		for i := range c.Ops {
			size += 16 + len(c.Ops[i].Key) + len(c.Ops[i].Value)
		}
	}
	return Append(make([]byte, 0, size), m)
}

// Decode reads m from b. Byte slices in m alias b.
func Decode(b []byte, m Message) error {
	c := coder{b: b, reading: true}
	m.fields(&c)
	return c.err
}
