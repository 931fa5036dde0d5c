package membership

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// maxMeta bounds the encoded meta, not counting up to 15 bytes of optional fields. memberlist takes
// 512 bytes and panics beyond; half of it keeps a full state exchange of 1000 nodes near 300 KiB.
const maxMeta = 256

// metaVersion is raised only for a change that older nodes must not misread. New
// fields are appended instead: a reader ignores what follows the fields it knows.
const metaVersion = 1

// versionsTag marks the optional fields about versions.
const versionsTag = 1

// votersTag marks the optional number of voters, which follows the fields about versions.
const votersTag = 2

// meta is what a node tells of itself. It travels in every alive message:
//
//	u8 version | u8 flags | u8 phase | u64 cluster | u32 digest | uvarint raft id |
//	uvarint term | string zone | uvarint n, then n labels as string key, string value |
//	u8 versionsTag | u8 build level | u8 cluster version | uvarint finalize after, ns in two's complement |
//	u8 votersTag | u8 voters
//
// Integers are big-endian, a string is a uvarint length and its bytes.
type meta struct {
	note    Note
	leaving bool
	zone    string
	labels  map[string]string
}

var (
	errMeta    = errors.New("meta is malformed")
	errVersion = errors.New("meta is of a newer version")
)

// append codes m in one way only, whatever the order of its labels in memory.
func (m meta) append(b []byte) []byte {
	b = append(b, metaVersion, m.flags(), m.note.Phase)
	b = binary.BigEndian.AppendUint64(b, m.note.Cluster)
	b = binary.BigEndian.AppendUint32(b, m.note.Digest)
	b = binary.AppendUvarint(b, m.note.RaftID)
	b = binary.AppendUvarint(b, m.note.Term)
	b = appendString(b, m.zone)
	b = binary.AppendUvarint(b, uint64(len(m.labels)))
	// Sorted, because equal facts must be equal bytes: memberlist tells of an update whenever
	// the bytes differ.
	for _, k := range slices.Sorted(maps.Keys(m.labels)) {
		b = appendString(appendString(b, k), m.labels[k])
	}
	if m.note.BuildLevel != 0 {
		b = append(b, versionsTag, m.note.BuildLevel, m.note.Version)
		b = binary.AppendUvarint(b, uint64(m.note.FinalizeAfter))
		if m.note.Voters != 0 {
			b = append(b, votersTag, m.note.Voters)
		}
	}
	return b
}

// bits are the facts that are true or not, from the lowest bit of the flags on. The order
// is that of the message: all eight are taken, and one more needs a byte of its own at the
// end.
func (m *meta) bits() [8]*bool {
	n := &m.note
	return [8]*bool{&m.leaving, &n.Voter, &n.Leader, &n.NoDir, &n.Eligible, &n.NonVoter, &n.Sick, &n.Spoken}
}

func (m *meta) flags() (f byte) {
	for i, on := range m.bits() {
		if *on {
			f |= 1 << i
		}
	}
	return f
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// CheckLabels tells whether gossip can carry a zone and labels: see [Config].Labels.
func CheckLabels(zone string, labels map[string]string) error {
	return meta{zone: zone, labels: labels}.checkSize()
}

// checkSize refuses a zone and labels that would not fit beside the largest note.
func (m meta) checkSize() error {
	// Checked against the largest note at the start, since a note that does not fit any more
	// after years of terms could not be told to anybody.
	m.note = Note{RaftID: 1<<64 - 1, Term: 1<<64 - 1}
	if n := len(m.append(nil)); n > maxMeta {
		return fmt.Errorf("zone and labels take %d bytes of gossip, %d too many: use fewer or shorter labels", n, n-maxMeta)
	}
	return nil
}

// decodeMeta reads what append wrote, or what a later version appends to it.
func decodeMeta(b []byte) (meta, error) {
	r := reader{rest: b}
	// 0 is what an empty or zeroed meta begins with.
	if v := r.byte(); r.bad || v == 0 {
		return meta{}, errMeta
	} else if v > metaVersion {
		return meta{}, errVersion
	}
	flags := r.byte()
	// Go makes the calls from left to right, so they must stand in the order of the message.
	m := meta{note: Note{Phase: r.byte(), Cluster: r.uint64(), Digest: r.uint32(), RaftID: r.uvarint(), Term: r.uvarint()}}
	m.zone = r.string()
	for i, on := range m.bits() {
		*on = flags&(1<<i) != 0
	}
	if n := r.uvarint(); n > 0 && !r.bad {
		m.labels = map[string]string{}
		// The count is the peer's word; no more labels than bytes can be there.
		for range min(n, maxMeta) {
			k := r.string()
			m.labels[k] = r.string()
		}
	}
	if r.bad {
		return meta{}, errMeta
	}
	if tag, level, version, wait := r.byte(), r.byte(), r.byte(), r.uvarint(); !r.bad && tag == versionsTag && level != 0 {
		m.note.BuildLevel, m.note.Version, m.note.FinalizeAfter = level, version, time.Duration(wait)
		if tag, voters := r.byte(), r.byte(); tag == votersTag {
			m.note.Voters = voters
		}
	}
	return m, nil
}

// reader takes fields off the front of rest. Once a field is missing it is bad and
// yields zeros.
type reader struct {
	rest []byte
	bad  bool
}

// take returns the next n bytes, or nil if there are fewer.
func (r *reader) take(n uint64) []byte {
	// Compared before anything is allocated: n is the peer's word as well.
	if r.bad || n > uint64(len(r.rest)) {
		r.bad = true
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) uint32() uint32 {
	if b := r.take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (r *reader) uint64() uint64 {
	if b := r.take(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// uvarint takes a number that is cut short, or has more than 64 bits, for a missing one.
func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.bad = true
		return 0
	}
	r.take(uint64(n))
	return v
}

func (r *reader) string() string { return string(r.take(r.uvarint())) }
