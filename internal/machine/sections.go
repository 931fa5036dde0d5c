package machine

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// A snapshot is the cluster version, a header, and the sections that exist at that version, in
// the order of [Machine.sections]:
//
//	version 1        1 | header | { u64 length | fields } ...
//	from version 2   v | header | { tag | u64 length | fields } ...
//
// Version 1 is read as build level 1 reads it: a missing section is empty, and extra bytes are
// ignored. From version 2 on, a missing, misplaced or extra section and unread bytes are errors,
// so a reader never drops state silently.

// section is one part of the state in a snapshot.
type section struct {
	tag    uint8 // stored in snapshots and never reused
	since  uint8 // the first cluster version that has the section
	fields func(*codec.Coder)
}

// sections lists the sections in their stored order. Bounds and sessions precede the sections
// that refer to them. A new section takes a new tag and the unreleased version.
func (m *Machine) sections() []section {
	return []section{
		{1, version.First, m.limit.SnapshotFields},
		{2, version.First, m.history.Fields},
		{3, version.First, m.sessions.Fields},
		{30, version.Second, m.sessions.remains.Fields},
		{34, version.Second, m.sessions.restartFields},
		{4, version.First, m.locks.Fields},
		{32, version.Second, m.locks.HandoverFields},
		{5, version.First, m.keys.Fields},
		{6, version.First, m.counters.Fields},
		{31, version.Second, m.tasks.OutcomeFields},
		{7, version.First, m.tasks.Fields},
		{8, version.First, m.fences.Fields},
		{9, version.First, m.limits.Fields},
		{10, version.First, m.arrival.Fields},
		{11, version.First, m.seats.Fields},
		{12, version.First, m.onceKeys.Keys.Fields},
		{13, version.Second, m.Real.Fields},
		{14, version.Second, m.tasks.EarlyPauseFields},
		{19, version.Second, m.locks.Reserved.Fields},
		{15, version.Second, m.tasks.DeclarationFields},
		{16, version.Second, m.tasks.TurnFields},
		{17, version.KeyLimits, m.tasks.ThrottleFields},
		{33, version.Second, m.tasks.CorrectionFields},
		{150, version.Third, m.floorFields},
		{166, version.Fifth, m.onceKeys.Requests.Fields},
		{167, version.AutomaticRequestIDs, m.onceKeys.Automatic.Fields},
		{180, version.WholeOnceWindow, m.onceKeys.Window.Fields},
		{168, version.DerivedMemory, m.derivedMemoryFields},
		{169, version.HistoryOrigin, m.history.originFields},
		{195, version.Erasure, m.erasure.Fields},
	}
}

// retired has, by tag, the cluster version from which a section no longer exists.
var retired = map[uint8]uint8{12: version.WholeOnceWindow, 166: version.WholeOnceWindow}

// existsAt reports whether the snapshots of a cluster version have the section.
func (s *section) existsAt(clusterVersion uint8) bool {
	until, ends := retired[s.tag]
	return s.since <= clusterVersion && (!ends || clusterVersion < until)
}

// headerFields codes what precedes the sections.
func (m *Machine) headerFields(k *codec.Coder) {
	k.Uint64(&m.applied)
	k.Uint64(&m.term)
	k.Uint64(&m.clock)
	k.Shift.Rebase(&m.clock)
	k.Int64(&m.wall)
	k.Uint64(&m.hash)
	k.Uint64((*uint64)(&m.LastRev))
	k.Uint64(&m.Incarnation)
	k.Uint64(&m.IDs)
	if k.Has(version.SmallNumbers) {
		k.Uint64((*uint64)(&m.RevStart))
	}
}

// MaxHeader is the most bytes that precede the sections of a snapshot.
const MaxHeader = 128

// EraOf returns the era of a snapshot from its first [MaxHeader] bytes.
func EraOf(start []byte) (command.Era, error) {
	v, err := command.VersionOf(start)
	if err != nil {
		return command.Era{}, err
	}
	var m Machine
	k := codec.Reader(start[1:], v)
	m.headerFields(&k)
	return m.Era(), k.Err
}

// Fields codes all that follows the version byte of a snapshot.
func (m *Machine) Fields(k *codec.Coder) {
	m.headerFields(k)
	tagged := m.ClusterVersion >= version.TaggedSnapshots
	for _, s := range m.sections() {
		if s.existsAt(m.ClusterVersion) && k.Err == nil {
			k.Section(s.tag, tagged, s.fields)
		}
	}
	if k.Reading && tagged && k.Remaining() > 0 {
		k.Fail(fmt.Sprintf("%d bytes after the last section", k.Remaining()))
	}
}
