package machine

import (
	"fmt"
	"io"
)

// A snapshot is the state of a replica as bytes. Others start from it in place of the log
// that made it, and go on with the same log: so whatever a command can ever depend on must
// be in it. What follows from the rest (indexes, sums, places in heaps) is made anew, and
// is not in it.
//
// It begins with the cluster version, which selects the layout; see sections.go.

// Encode returns the whole state. Equal states give equal bytes. A replica that must go on applying
// entries uses [Machine.Freeze] instead.
func (m *Machine) Encode() []byte {
	k := &coder{b: append(make([]byte, 0, m.storedSize()), m.version), version: m.version}
	m.fields(k)
	return k.b
}

// storedSize is a little more than a snapshot takes, as far as that is known without a look at everything.
// A buffer that grows is cleared and copied again and again.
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

// Load returns the state that the next size bytes of r encode. It reads them in pieces. An error of
// r is wrapped.
func Load(r io.Reader, size int64) (*Machine, error) {
	m, err := decodedFrom(&coder{stream: &stream{from: r, left: uint64(max(size, 0))}}, nil)
	if err != nil {
		return nil, fmt.Errorf("machine: snapshot: %w", err)
	}
	return m, nil
}

// decoded returns a state that Encode returned, if it holds the invariants.
func decoded(b []byte, moved *clocks) (*Machine, error) { return decodedFrom(&coder{b: b}, moved) }

func decodedFrom(k *coder, moved *clocks) (*Machine, error) {
	if k.need(1); k.err != nil {
		return nil, k.err
	}
	v, err := VersionOf(k.b)
	if err != nil {
		return nil, err
	}
	m := New()
	m.version = v
	k.b, k.reading, k.moved, k.version = k.b[1:], true, moved, v
	if m.fields(k); k.err == nil {
		k.skip()
	}
	if k.err != nil {
		return nil, k.err
	}
	if moved != nil && moved.keepReal {
		m.real.clock, m.real.now = moved.now, m.real.at(moved.then)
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
