package tasktable

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"strings"
	"unsafe"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/scheduler"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/machine/internal/taskstore"
	"github.com/clatter-go/clatter/internal/machine/internal/uniquekeys"
)

const (
	pagesAtOnce    = 512     // that one command packs
	maxCopiedCarry = 128     // bytes; the tasks of a batch share a longer one
	maxPackedTexts = 2 << 10 // bytes of a task's checkpoint, result and errors; beside more, its record hardly counts
)

// Store returns the store of the tasks, for tests of its layout.
func (t *Table) Store() *taskstore.Store { return t.tasks }

// Pack packs all tasks that commands would have packed, in a table that was just read.
func (t *Table) Pack() { t.pack(math.MaxInt) }

func (t *Table) pack(pages int) {
	if t.tasks.PackDue() {
		t.tasks.Pack(pages, encodeTask, func(n *taskstore.Node) { taskOf(n).detached = true })
	}
}

// waitsLong reports whether tasks may gather in a state. Results are limited, and a busy queue soon drops them.
func waitsLong(s command.TaskState) bool {
	return (s != command.StateNone && s < command.StateRunning) || s == command.StateDead
}

// packable reports whether nothing points to a task that waits, and a record can hold all that it has.
func (x *task) packable() bool {
	switch m := x.more; {
	case x.pinned, x.lane != nil && x.lane.head == x, x.losses() != nil, x.lost >= reportedLosses:
		return false
	case m == nil:
		return true
	case len(m.checkpoint)+len(m.value)+len(m.err)+int(m.log.Size()) > maxPackedTexts:
		return false
	}

	s := x.more.ties
	return s == nil || (s.line == nil && len(s.after) == 0 && len(s.next) == 0 && s.members == nil && s.gate == nil)
}

// taskCopy is a packed task that was decoded. Its bytes and strings may point into the pack.
type taskCopy struct {
	task   task
	more   extras
	ties   ties
	unique uniquekeys.Held
	carry  string

	reader codec.Coder
	skims  bool   // see Table.skim
	states uint64 // likewise
}

// The first number of a record has the place, rank and priority of its task, and says which parts follow.
const (
	rankShift     = 4
	priorityShift = 6
)

const (
	hasAttempts = 1 << (10 + iota)
	hasLane
	hasExtras
	hasTies
	hasUnique
	hasHistory
	hasLog
	hasAccount
)

func (x *task) head() uint64 {
	head := uint64(x.place) | uint64(x.rank)<<rankShift | uint64(x.priority)<<priorityShift
	add := func(part uint64, has bool) {
		if has {
			head |= part
		}
	}

	add(hasAttempts, x.claim != 0 || x.attempt != 0 || x.lost != 0 || x.crashes != 0)
	add(hasLane, x.lane != nil)
	if m := x.more; m != nil {
		add(hasExtras, true)
		add(hasTies, m.ties != nil)
		add(hasUnique, m.unique != nil)
		add(hasHistory, m.hasHistory())
		add(hasLog, m.log != nil)
		add(hasAccount, x.account() != nil)
	}
	return head
}

// hasFairKey reads only the head of a packed task.
func (t *Table) hasFairKey(ref taskstore.Ref) bool {
	if x := t.resident(ref); x != nil {
		return x.account() != nil
	}
	head, _ := binary.Uvarint(t.tasks.Read(ref, new(taskstore.Node)).Bytes)
	return head&hasAccount != 0
}

// encodeTask is a [taskstore.Encoder]. decode must change with it.
func encodeTask(n *taskstore.Node, r *taskstore.Record) bool {
	x := taskOf(n)
	if !x.packable() {
		return false
	}

	head := x.head()
	payload, carry, since := x.payload, x.carry(), x.submitted-r.Base
	if len(payload) >= codec.MinShared {
		payload, r.Large.Payload = nil, payload
	}
	if len(carry) > maxCopiedCarry {
		carry, r.Large.Carry = "", carry
	}

	k := &x.queue.table.scratch.packer
	*k = codec.Writer(r.Bytes, 0)
	k.Uint64(&head)
	k.Uint64(&x.queue.number)
	k.Int64(&since)
	k.Bytes(&payload)
	if head&hasAttempts != 0 {
		x.attemptFields(k)
	}
	if head&hasLane != 0 {
		k.String(&x.lane.key)
	}
	if head&hasExtras != 0 {
		k.String(&carry)
		x.more.packedFields(k, head)
	}
	if head&hasTies != 0 {
		k.String(new(x.fairKey()))
		x.more.ties.packedFields(k)
	}
	if head&hasLog != 0 {
		x.more.log.Fields(k)
	}
	r.Bytes = k.Written()
	return true
}

// decode reads a packed task into c.
func (t *Table) decode(ref taskstore.Ref, c *taskCopy) *task {
	x := &c.task
	*x = task{id: t.tasks.ID(ref), detached: true}
	r := t.tasks.Read(ref, &x.Node)

	var head, queue uint64
	k := &c.reader
	*k = codec.Reader(r.Bytes, 0)
	k.Uint64(&head)
	k.Uint64(&queue)
	x.place = command.TaskState(head % (1 << rankShift))
	x.rank = scheduler.Rank(head % (1 << priorityShift) >> rankShift)
	x.priority = uint8(head % hasAttempts >> priorityShift)
	x.queue = t.numbered[queue]
	if c.skims && c.states&(1<<x.place) == 0 {
		return x
	}

	k.Int64(&x.submitted)
	k.Bytes(&x.payload)
	x.submitted += r.Base
	if r.Large.Payload != nil {
		x.payload = r.Large.Payload
	}

	if head&hasAttempts != 0 {
		x.attemptFields(k)
	}
	if head&hasLane != 0 {
		key := borrowText(k)
		if x.lane = x.queue.lanes[key]; x.place == command.StateDead { // it has only the key
			x.lane = &lane{key: strings.Clone(key)}
		}
	}
	if head&hasExtras != 0 {
		c.decodeExtras(head, r.Large.Carry)
	}
	return x
}

func (c *taskCopy) decodeExtras(head uint64, largeCarry string) {
	k, m := &c.reader, &c.more
	*m, c.task.more = extras{}, m
	if c.carry = cmp.Or(borrowText(k), largeCarry); c.carry != "" {
		m.carried = &c.carry
	}
	if head&hasUnique != 0 {
		m.unique = &c.unique
	}
	m.packedFields(k, head)

	if head&hasTies != 0 {
		c.ties, m.ties = ties{account: c.task.queue.keys().Find(borrowText(k))}, &c.ties
		c.ties.packedFields(k)
	}
	if head&hasLog != 0 && !c.skims {
		m.log = new(attemptLog)
		m.log.Fields(k)
	}
}

// borrowText reads a string that points into a record.
func borrowText(k *codec.Coder) string {
	var b []byte
	k.Bytes(&b)
	return unsafe.String(unsafe.SliceData(b), len(b))
}

// textField is k.String that borrows what it reads.
func textField(k *codec.Coder, s *string) {
	if k.Reading {
		*s = borrowText(k)
	} else {
		k.String(s)
	}
}

func (x *task) attemptFields(k *codec.Coder) {
	k.Uint64((*uint64)(&x.claim))
	k.Uint32(&x.attempt)
	k.Uint32(&x.lost)
	k.Uint8(&x.crashes)
}

// packedFields codes all but the carry, the ties and the log. Unlike a snapshot, it includes what is derived.
func (m *extras) packedFields(k *codec.Coder, head uint64) {
	k.Uint64(&m.deadline)
	k.Uint64(&m.at)
	k.Uint8((*uint8)(&m.flags))
	k.Uint8((*uint8)(&m.deadlineState))
	m.corrected.Fields(k)
	k.Uint32(&m.counted)
	if head&hasUnique != 0 {
		textField(k, &m.unique.Name)
		k.Bool(&m.unique.HasWindow)
	}
	if head&hasHistory == 0 {
		return
	}

	k.Bytes(&m.checkpoint)
	k.Bytes(&m.value)
	textField(k, &m.err)
	textField(k, &m.node)
	k.Int64(&m.started)
	k.Int64(&m.ended)
	k.Uint64((*uint64)(&m.end))
	if codec.Optional(k, &m.keys) {
		k.String(m.keys)
	}
	if codec.Optional(k, &m.memo) {
		m.memo.Fields(k)
	}
}

// hasHistory reports whether any field is set that packedFields leaves out for a new task.
func (m *extras) hasHistory() bool {
	return len(m.checkpoint)+len(m.value)+len(m.err)+len(m.node) > 0 || m.started != 0 || m.ended != 0 || m.end != 0 ||
		m.keys != nil || m.memo != nil
}

// packedFields codes what a packable task may have, except its fair key.
func (s *ties) packedFields(k *codec.Coder) {
	k.Bool(&s.untilStart)
	k.Uint64((*uint64)(&s.memberOf))
	k.Uint64(&s.releasedBy)
	if codec.Optional(k, &s.own) {
		s.own.Fields(k)
	}
}

// clone returns the task of a copy in memory of its own, or it would keep the whole pack alive.
func (x *task) clone() *task {
	x = new(*x)
	x.detached = false
	if len(x.payload) < codec.MinShared {
		x.payload = table.Clone(x.payload)
	}
	if x.more == nil {
		return x
	}

	m := new(*x.more)
	x.more, m.checkpoint, m.value = m, bytes.Clone(m.checkpoint), bytes.Clone(m.value)
	m.err, m.node = strings.Clone(m.err), strings.Clone(m.node)
	if m.unique != nil {
		m.unique = &uniquekeys.Held{Name: strings.Clone(m.unique.Name), HasWindow: m.unique.HasWindow}
	}
	if carry := x.carry(); len(carry) > maxCopiedCarry {
		m.carried = new(carry)
	} else if carry != "" {
		m.carried = new(strings.Clone(carry))
	}
	if m.ties != nil {
		m.ties = new(*m.ties)
	}
	return x
}
