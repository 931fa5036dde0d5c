package taskstore

import (
	"encoding/binary"
	"iter"
	"math"
	"math/bits"
	"unsafe"
)

const (
	// defaultDelay lets about 8,000 tasks come after a task before it is packed. A short queue has run it by then.
	defaultDelay = 128

	// A page is packed again for at least one waiting task in this many packed ones, which bounds the copying.
	repackRatio = 8

	// maxRecords lets the records of a page end at offsets of 16 bits. The tasks that do not fit stay resident.
	maxRecords = math.MaxUint16
)

// Record is a packed task.
type Record struct {
	Bytes []byte // never written to
	Large Large
	Base  int64 // a wall time near its submit, from which that takes few bytes
}

// Large is the values of a task that are too long to be worth copying.
type Large struct {
	Payload []byte
	Carry   string
}

func (l *Large) empty() bool { return l.Payload == nil && l.Carry == "" }

// Encoder appends a resident task to r.Bytes, which is empty, and sets r.Large. It returns false if the task must
// stay resident.
type Encoder func(n *Node, r *Record) bool

// pack is the packed tasks of a page. Its words, ends and records are one allocation without pointers.
type pack struct {
	stored  uint64 // the tasks that it was made of, some of which may have been unpacked since
	words   []Ref  // width for each
	ends    []byte // of each in records, 16 bits
	records []byte
	large   []Large // nil if no task has any
	unused  int32   // bytes of the records that were unpacked
	width   uint8
}

// members yields the places in a page of a set of tasks.
func members(set uint64) iter.Seq[Ref] {
	return func(yield func(Ref) bool) {
		for ; set != 0 && yield(Ref(bits.TrailingZeros64(set))); set &= set - 1 {
		}
	}
}

func (k *pack) index(r Ref) int { return bits.OnesCount64(k.stored & (r.bit() - 1)) }

func (k *pack) wordsOf(r Ref) []Ref { return k.words[k.index(r)*int(k.width):][:k.width] }

func (p *page) record(r Ref) Record {
	k := p.pack
	i := k.index(r)
	from, to := uint16(0), binary.LittleEndian.Uint16(k.ends[2*i:])
	if i > 0 {
		from = binary.LittleEndian.Uint16(k.ends[2*i-2:])
	}

	record := Record{Bytes: k.records[from:to:to], Base: p.base}
	if k.large != nil {
		record.Large = k.large[i]
	}
	return record
}

// Read returns a packed task, and gives its Ref to the node of a copy.
func (s *Store) Read(r Ref, copied *Node) Record {
	*copied = Node{ref: r}
	return s.pages[r/pageSize].record(r)
}

// Unpack makes a packed task resident, with a node that Read has prepared. The task must not keep Record.Bytes.
func (s *Store) Unpack(n *Node) {
	r := n.ref
	p := s.pages[r/pageSize]
	k := p.pack
	n.widen(k.width)
	for i, word := range k.wordsOf(r) {
		*n.word(Chain(i)) = word
	}

	k.unused += int32(len(p.record(r).Bytes))
	if k.large != nil {
		k.large[k.index(r)] = Large{}
	}
	if p.packed &^= r.bit(); p.packed == 0 {
		p.pack = nil
	}

	p.house(n)
	s.SetWaiting(n, true)
}

// SetWaiting says whether a task is in a state that it may stay in for long. Only such tasks are packed.
func (s *Store) SetWaiting(n *Node, waits bool) {
	p := s.pages[n.ref/pageSize]
	if !waits {
		p.waiting &^= n.ref.bit()
		return
	}

	p.waiting |= n.ref.bit()
	if !p.listed {
		p.listed = true
		s.changed = append(s.changed, p)
	}
}

// SetDelay sets how many other pages must have changed before a page is packed. Tests use it to pack at once or never.
func (s *Store) SetDelay(pages int) { s.delay = pages }

// Packed counts the packed tasks. It visits every page.
func (s *Store) Packed() (n int) {
	for _, p := range s.pages {
		if p != nil {
			n += bits.OnesCount64(p.packed)
		}
	}
	return n
}

// PackDue reports whether Pack has a page to consider.
func (s *Store) PackDue() bool { return len(s.changed) > s.delay }

// Pack packs the waiting tasks of up to most pages, and frees the bytes of their tasks that were unpacked. It calls
// dropped with each node that no longer stands for its task.
func (s *Store) Pack(most int, encode Encoder, dropped func(*Node)) {
	for most > 0 && s.PackDue() {
		p := s.changed[0]
		s.changed[0], s.changed = nil, s.changed[1:]
		p.listed = false

		gains := p.waiting != 0 && bits.OnesCount64(p.waiting)*repackRatio >= bits.OnesCount64(p.packed)
		if gains || p.wasteful() {
			s.repack(p, encode, dropped)
			most--
		}
	}
}

func (p *page) wasteful() bool { return p.pack != nil && 2*int(p.pack.unused) > len(p.pack.records) }

// repack gives a page a new pack, of its packed tasks and those that encode accepts.
func (s *Store) repack(p *page, encode Encoder, dropped func(*Node)) {
	if s.scratch == nil {
		s.scratch = make([]byte, maxRecords)
	}

	var records [pageSize]Record
	record, added := new(Record), uint64(0)
	room := s.scratch
	if p.pack != nil {
		room = room[len(p.pack.records)-int(p.pack.unused):]
	}
	for i := range members(p.waiting) {
		*record = Record{Bytes: room[:0], Base: p.base}
		if encode(p.nodes[i], record) && len(record.Bytes) <= len(room) {
			records[i], room = *record, room[len(record.Bytes):]
			added |= i.bit()
		}
	}
	p.waiting = 0
	if added == 0 && !p.wasteful() {
		return
	}

	width := uint8(0)
	for i := range members(p.packed) {
		records[i], width = p.record(i), p.pack.width
	}
	for i := range members(added) {
		width = max(width, p.nodes[i].width())
	}

	k := newPack(p.packed|added, width, &records)
	for i := range members(p.packed) {
		copy(k.wordsOf(i), p.pack.wordsOf(i))
	}
	for i := range members(added) {
		n, words := p.nodes[i], k.wordsOf(i)
		copy(words, n.common[:])
		if n.rare != nil {
			copy(words[commonWords:], n.rare.words[:])
		}
		p.evict(i)
		dropped(n)
	}
	p.pack, p.packed = k, k.stored
}

// newPack returns a pack of a set of records, which is not empty. Its words are zero.
func newPack(set uint64, width uint8, records *[pageSize]Record) *pack {
	count, size := bits.OnesCount64(set), 0
	for i := range members(set) {
		size += len(records[i].Bytes)
	}

	const wordBytes = int(unsafe.Sizeof(Ref(0)))
	links, rest := count*int(width), 2*count+size
	all := make([]Ref, links+(rest+wordBytes-1)/wordBytes)
	tail := unsafe.Slice((*byte)(unsafe.Pointer(&all[links])), rest)
	k := &pack{stored: set, width: width, words: all[:links], ends: tail[:0], records: tail[2*count:][:0]}

	for i := range members(set) {
		r := &records[i]
		k.records = append(k.records, r.Bytes...)
		k.ends = binary.LittleEndian.AppendUint16(k.ends, uint16(len(k.records)))
		if r.Large.empty() {
			continue
		}
		if k.large == nil {
			k.large = make([]Large, count)
		}
		k.large[k.index(i)] = r.Large
	}
	return k
}
