package oncetable

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/clatter-go/clatter/internal/codec"
)

// A journal is a queue of records that can also be searched by ID. It holds millions, so they lie encoded in
// chunks, without a pointer or an allocation each. A record never changes, so a copy of the list of chunks is a view.
type journal struct {
	chunks []chunk
	head   position // of the oldest record, which is in chunks[0]
	len    int

	newest  map[uint32]position   // by the first bytes of an ID
	earlier map[position]position // the record before, if its ID begins with the same bytes
}

// record is the result of one call.
type record struct {
	id          nameID   // of the once key
	digest      shortSum // of what the call asked for
	clock, real uint64   // when it was made
	subject     *subject // nil if no deletion voids it
	result      []byte   // an encoded command.Result
}

type (
	nameID   [16]byte
	shortSum [8]byte
)

func (id *nameID) prefix() uint32 { return binary.LittleEndian.Uint32(id[:]) }

type chunk struct {
	data        []byte
	clock, real uint64     // of its first record; the others store the difference
	subjects    []*subject // a record stores a place in this list, counted from 1
}

// position is where a record begins. The numbers of chunks may wrap around.
type position struct{ chunk, offset uint32 }

// chunkBytes is the size from which a chunk takes no further record. That much may outlive its records.
const chunkBytes = 16 << 10

// read decodes the record at an offset, and returns the offset of the next one. The result aliases the chunk.
func (c *chunk) read(offset uint32) (r record, next uint32) {
	b := c.data[offset:]
	b = b[copy(r.id[:], b):]
	b = b[copy(r.digest[:], b):]

	var place uint64
	k := codec.Reader(b, 0)
	k.Uint64(&r.clock)
	k.Uint64(&r.real)
	k.Uint64(&place)
	k.Bytes(&r.result)

	r.clock, r.real = c.clock+r.clock, c.real+r.real
	if place > 0 {
		r.subject = c.subjects[place-1]
	}
	return r, uint32(len(c.data)) - uint32(k.Remaining())
}

func (c *chunk) write(r *record) {
	place := 0
	if r.subject != nil {
		if n := len(c.subjects); n == 0 || c.subjects[n-1] != r.subject {
			c.subjects = append(c.subjects, r.subject)
		}
		place = len(c.subjects)
	}

	c.data = append(append(c.data, r.id[:]...), r.digest[:]...)
	for _, n := range [...]uint64{r.clock - c.clock, r.real - c.real, uint64(place), uint64(len(r.result))} {
		c.data = binary.AppendUvarint(c.data, n)
	}
	c.data = append(c.data, r.result...)
}

// push appends a copy of r.
func (j *journal) push(r *record) {
	if j.len == 0 {
		j.newest, j.earlier = map[uint32]position{}, map[position]position{}
	}
	if j.len == 0 || len(j.chunks[len(j.chunks)-1].data) >= chunkBytes {
		j.chunks = append(j.chunks, chunk{clock: r.clock, real: r.real})
	}

	last := &j.chunks[len(j.chunks)-1]
	at := position{j.head.chunk + uint32(len(j.chunks)-1), uint32(len(last.data))}
	last.write(r)
	if len(last.data) >= chunkBytes {
		last.data = bytes.Clone(last.data) // without the spare capacity
	}

	if before, ok := j.newest[r.id.prefix()]; ok {
		j.earlier[at] = before
	}
	j.newest[r.id.prefix()] = at
	j.len++
}

// oldest returns the first record. The journal must not be empty.
func (j *journal) oldest() record {
	r, _ := j.chunks[0].read(j.head.offset)
	return r
}

// pop removes the first record, and returns it. The journal must not be empty.
func (j *journal) pop() record {
	r, next := j.chunks[0].read(j.head.offset)
	j.len--
	if j.len == 0 {
		*j = journal{} // a map never shrinks
		return r
	}

	if j.newest[r.id.prefix()] == j.head {
		delete(j.newest, r.id.prefix())
	}
	delete(j.earlier, j.head)

	j.head.offset = next
	if int(next) == len(j.chunks[0].data) {
		j.chunks[0] = chunk{}
		j.chunks, j.head = j.chunks[1:], position{chunk: j.head.chunk + 1}
	}
	return r
}

// find returns the newest record with an ID.
func (j *journal) find(id nameID) (record, bool) {
	for at, ok := j.newest[id.prefix()]; ok && j.has(at); at, ok = j.earlier[at] {
		if r, _ := j.chunks[at.chunk-j.head.chunk].read(at.offset); r.id == id {
			return r, true
		}
	}
	return record{}, false
}

// has reports whether the record that was pushed at a position is still there.
func (j *journal) has(at position) bool {
	i := at.chunk - j.head.chunk
	return i < uint32(len(j.chunks)) && (i > 0 || at.offset >= j.head.offset)
}

// view returns the present records, the oldest first. Later changes of the journal do not affect it.
func (j *journal) view() iter.Seq[record] {
	chunks, first := append([]chunk(nil), j.chunks...), j.head.offset
	return func(yield func(record) bool) {
		offset := first
		for i := range chunks {
			for int(offset) < len(chunks[i].data) {
				var r record
				if r, offset = chunks[i].read(offset); !yield(r) {
					return
				}
			}
			offset = 0
		}
	}
}
