package machine

import (
	"encoding/binary"
	"errors"
)

// A View is the state at one log index. It can be encoded while later entries are applied.
//
// [Machine.Freeze] runs the same fields methods as [Machine.Encode]. What they write directly is
// copied at once. A table that can be large is passed to [coder.later] instead, and is encoded
// afterwards, a few records at a time. Its write barrier (view_barrier.go) keeps the old encoding
// of each record that changes in between.
//
// A section starts with its length, so the tables are encoded twice: first to measure them.
type View struct {
	head    []byte // all but the tables
	tables  []table
	images  []*image
	version uint8
	rev     uint64 // the revision of the state
	length  int    // while freezing: where the length of the current section is in head

	cache any // what the sections of the state share while they are frozen

	slice int // records after which the lock is released

	// While encoding.
	lock    Locker
	emit    func([]byte) error
	records int // visited since the lock was taken
}

// table is a part of a snapshot that is encoded after Freeze has returned.
type table struct {
	at, length int // in View.head: its place, and that of its section's length
	write      func(*coder)
}

// Locker is the lock that keeps Apply from running, such as the read side of a sync.RWMutex.
type Locker interface {
	Lock()
	Unlock()
}

// The lock is released after this many bytes at the latest.
const sliceBytes = 64 << 10

// sliceRecords is how many records a view encodes before it releases the lock.
const sliceRecords = 512

// ErrViewChanged reports a bug: the two passes over a view gave different sizes.
var ErrViewChanged = errors.New("machine: the state changed under a view: missed write barrier")

// Freeze returns a view of the present state. Like Apply, it needs exclusive access. Its cost
// grows with the number of queues, schedules, limiters and sessions, but not with their contents.
// Apply keeps old records for the view until [View.Encode] has returned or [View.Release] is called.
func (m *Machine) Freeze() *View {
	v := &View{version: m.version, rev: uint64(m.rev), slice: sliceRecords}
	k := &coder{b: []byte{m.version}, version: m.version, view: v}
	m.fields(k)
	v.head = k.b
	return v
}

// Encode produces the bytes that [Machine.Encode] would have returned at the time of Freeze. It calls
// begin with their number, and then write with one piece after the other. Before begin, write is
// called with empty pieces, so that it can pace or cancel the work. An error of either function ends
// Encode. write must not keep a piece.
//
// Encode holds lock whenever it reads the machine, each time briefly, and never while it calls begin or
// write. Queries and other views may run beside it. A view can be encoded only once.
func (v *View) Encode(lock Locker, begin func(size int64) error, write func([]byte) error) error {
	lock.Lock()
	defer lock.Unlock()
	defer v.release()
	v.lock = lock
	k := &coder{version: v.version, view: v}

	var measured int64
	v.emit = func(b []byte) error { measured += int64(len(b)); return write(nil) }
	for _, t := range v.tables {
		before := measured + int64(len(k.b))
		if t.write(k); k.err != nil {
			return k.err
		}
		length := v.head[t.length:]
		binary.BigEndian.PutUint64(length, binary.BigEndian.Uint64(length)+uint64(measured+int64(len(k.b))-before))
	}
	left := int64(len(v.head)) + measured + int64(len(k.b))
	k.b = k.b[:0]
	k.unlocked(func() { k.err = begin(left) })

	v.emit = func(b []byte) error {
		if left -= int64(len(b)); left < 0 {
			return ErrViewChanged
		}
		return write(b)
	}
	at := 0
	for _, t := range v.tables {
		if k.raw(v.head[at:t.at]); k.err != nil {
			return k.err
		}
		t.write(k)
		at = t.at
	}
	k.raw(v.head[at:])
	if k.flush(); k.err == nil && left != 0 {
		return ErrViewChanged
	}
	return k.err
}

// Release ends a view. It does nothing after Encode.
func (v *View) Release(lock Locker) {
	lock.Lock()
	defer lock.Unlock()
	v.release()
}

func (v *View) release() {
	for _, im := range v.images {
		*im = image{}
	}
	*v = View{}
}

// later writes a table. For a view, write runs after Freeze has returned, and twice. So it may use only
// images and what was copied beforehand, and it calls [coder.pause] before each record.
func (k *coder) later(write func(*coder)) {
	if v := k.view; v != nil {
		v.tables = append(v.tables, table{len(k.b), v.length, write})
		return
	}
	write(k)
}

// pause lets entries be applied if the lock was held for long enough. It reports whether to go on.
func (k *coder) pause() bool {
	if v := k.view; v != nil {
		if v.records++; v.records >= v.slice || len(k.b) >= sliceBytes {
			k.flush()
		}
	}
	return k.err == nil
}

func (k *coder) flush() {
	if k.err == nil {
		k.unlocked(func() { k.err = k.view.emit(k.b) })
	}
	k.b = k.b[:0]
}

// unlocked runs work that does not read the machine.
func (k *coder) unlocked(work func()) {
	if v := k.view; v != nil {
		v.records = 0
		v.lock.Unlock()
		defer v.lock.Lock()
	}
	work()
}

// raw writes bytes that are encoded already and do not change.
func (k *coder) raw(b []byte) {
	for len(b) > 0 && k.pause() {
		n := min(len(b), sliceBytes)
		k.b, b = append(k.b, b[:n]...), b[n:]
	}
}
