package machine

import (
	"encoding/binary"
	"fmt"

	"github.com/clatter-go/clatter/internal/version"
)

// A snapshot is the cluster version, a header, and the sections that exist at that version, in
// the order of [Machine.sections]:
//
//	version 1        1 | header | { u64 length | fields } ...
//	from version 2   v | header | { tag | u64 length | fields } ...
//
// Version 1 is read as the first release reads it: a missing section is empty, and extra bytes are
// ignored. From version 2 on, a missing, misplaced or extra section and unread bytes are errors,
// so a reader never drops state silently.

// section is one part of the state in a snapshot.
type section struct {
	tag    uint8 // stored in snapshots and never reused
	since  uint8 // the first cluster version that has the section
	fields func(*coder)
}

// sections lists the sections in their stored order. Bounds and sessions precede the sections
// that refer to them. A new section takes a new tag and the unreleased version.
func (m *Machine) sections() []section {
	return []section{
		{1, version.First, m.limit.kept},
		{2, version.First, m.history.fields},
		{3, version.First, m.sessions.fields},
		{30, version.Second, m.sessions.remains.fields},
		{34, version.Second, m.sessions.restartFields},
		{4, version.First, m.locks.fields},
		{32, version.Second, m.sessions.handoverFields},
		{5, version.First, m.keys.fields},
		{6, version.First, m.counters.fields},
		{31, version.Second, m.tasks.outcomeFields},
		{7, version.First, m.tasks.fields},
		{8, version.First, m.fences.fields},
		{9, version.First, m.limits.fields},
		{10, version.First, m.arrival.fields},
		{11, version.First, m.seats.fields},
		{12, version.First, m.onceKeys.fields},
		{13, version.Second, m.real.fields},
		{14, version.Second, m.tasks.earlyPauseFields},
		{19, version.Second, m.locks.reserved.fields},
		{15, version.Second, m.tasks.declarationFields},
		{16, version.Second, m.tasks.turnFields},
		{33, version.Second, m.tasks.corrections.fields},
	}
}

// fields codes all that follows the version byte of a snapshot.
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
	tagged := m.version >= version.TaggedSnapshots
	for _, s := range m.sections() {
		switch {
		case s.since > m.version || k.err != nil:
		case k.reading:
			s.read(k, tagged)
		default:
			s.write(k, tagged)
		}
	}
	if k.reading && tagged && k.remaining() > 0 {
		k.fail(fmt.Sprintf("%d bytes after the last section", k.remaining()))
	}
}

// lengthBytes is fixed so that a section can be written in place, without a copy.
const lengthBytes = 8

func (s section) write(k *coder, tagged bool) {
	if tagged {
		k.b = append(k.b, s.tag)
	}
	at := len(k.b)
	k.b = append(k.b, make([]byte, lengthBytes)...)
	if k.view != nil {
		k.view.length = at
	}
	s.fields(k)
	binary.BigEndian.PutUint64(k.b[at:], uint64(len(k.b)-at-lengthBytes))
}

func (s section) read(k *coder, tagged bool) {
	k.need(1 + lengthBytes)
	if tagged {
		if len(k.b) == 0 || k.b[0] != s.tag {
			k.fail(fmt.Sprintf("section %d is missing", s.tag))
			return
		}
		k.b = k.b[1:]
	}
	var length uint64
	if tagged || len(k.b) > 0 {
		if len(k.b) < lengthBytes || binary.BigEndian.Uint64(k.b) > k.remaining()-lengthBytes {
			k.fail(fmt.Sprintf("section %d is longer than the snapshot", s.tag))
			return
		}
		length, k.b = binary.BigEndian.Uint64(k.b), k.b[lengthBytes:]
	}
	body := k.cut(length)
	s.fields(body)
	if tagged && body.remaining() > 0 {
		body.fail(fmt.Sprintf("%d unread bytes in section %d", body.remaining(), s.tag))
	}
	if body.skip(); k.err == nil {
		k.err = body.err
	}
}
