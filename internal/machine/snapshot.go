package machine

import (
	"encoding/binary"
	"fmt"
)

const snapshotVersion = 1

// A snapshot is the state of a replica as bytes. Others start from it in place of the log
// that made it, and go on with the same log: so whatever a command can ever depend on must
// be in it. What follows from the rest (indexes, sums, places in heaps) is made anew, and
// is not in it.
//
//	version | clocks and counters | bounds | history | the parts in their order | seats | once keys
//
// Each part stands behind its length, and its fields behind one another as in a message. A
// part or a field that a newer version adds goes to the end of where it belongs; an older
// snapshot leaves it zero.

// Encode returns the whole state. Equal states give equal bytes.
func (m *Machine) Encode() []byte {
	k := &coder{b: append(make([]byte, 0, m.storedSize()), snapshotVersion)}
	m.fields(k)
	return k.b
}

// storedSize is a little more than a snapshot takes, as far as that is known without a look at everything.
// Nothing is applied while one is encoded, and a buffer that grows is cleared and copied again and again.
func (m *Machine) storedSize() int {
	const beside = 32 // of a key or an event
	keys := int(m.keys.bytes) - (keyRoom-beside)*m.keys.byName.Len()
	n := keys + int(m.history.bytes) + beside*len(m.history.kept()) + m.tasks.storedSize()
	return n + n/16 + 1<<10
}

// Restore replaces the state by one that Encode returned. After an error the state
// is what it was. The state does not alias b.
func (m *Machine) Restore(b []byte) error {
	fresh, err := decoded(b, nil)
	if err != nil {
		return fmt.Errorf("machine: snapshot: %w", err)
	}
	m.Become(fresh)
	return nil
}

// decoded returns a state that Encode returned, if it holds the invariants.
func decoded(b []byte, moved *clocks) (*Machine, error) {
	if err := written(b, snapshotVersion); err != nil {
		return nil, err
	}
	m := New()
	k := &coder{b: b[1:], reading: true, moved: moved}
	if m.fields(k); k.err != nil {
		return nil, k.err
	}
	return m, m.Check()
}

// Become takes over the whole state of other, which must not be used any more. It costs
// nothing, so that a state can be restored aside and put in place under a lock.
func (m *Machine) Become(other *Machine) {
	*m = *other
	m.wire()
}

// Digest hashes the whole state, also what no answer and no event has shown yet.
func (m *Machine) Digest() uint64 { return mixBytes(0, m.Encode()) }

// fields reads first what the others refer to: the bounds, then the sessions, which are the first
// part.
func (m *Machine) fields(k *coder) {
	k.u64(&m.applied)
	k.u64(&m.term)
	k.u64(&m.clock)
	k.moved.from(&m.clock)
	k.i64(&m.wall)
	k.u64(&m.hash)
	k.u64((*uint64)(&m.rev))
	k.u64(&m.incarnation)
	k.u64(&m.ids)
	section(k, m.limit.kept) // before the parts, which are read under them
	section(k, m.history.fields)
	for _, p := range m.parts {
		section(k, p.fields)
	}
	section(k, m.seats.fields)
	section(k, m.onceKeys.fields)
}

// section codes a part with its length in front, so that each can gain fields at its end.
func section(k *coder, fields func(*coder)) {
	const prefix = 8 // of a fixed size: the part is written in its place, and none of it is copied
	if !k.reading {
		at := len(k.b)
		k.b = append(k.b, make([]byte, prefix)...)
		fields(k)
		binary.BigEndian.PutUint64(k.b[at:], uint64(len(k.b)-at-prefix))
		return
	}
	one := &coder{reading: true, moved: k.moved}
	if len(k.b) > 0 { // else the snapshot is from before there was this part
		if len(k.b) < prefix || binary.BigEndian.Uint64(k.b) > uint64(len(k.b)-prefix) {
			k.fail("length beyond the snapshot")
			return
		}
		n := prefix + int(binary.BigEndian.Uint64(k.b))
		one.b, k.b = k.b[prefix:n:n], k.b[n:]
	}
	if k.err == nil {
		fields(one)
		k.err = one.err
	}
}
