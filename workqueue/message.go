package workqueue

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"
)

// The messages between nodes are coded by hand: they carry hundreds of small tasks
// each. Integers are unsigned varints, bytes and strings have their length in front.

// Methods that nodes call of one another.
const (
	methodSteal = "workqueue/steal" // stealRequest -> stealAnswer
	methodDone  = "workqueue/done"  // report -> nothing
	methodFeed  = "workqueue/feed"  // feed -> feedAnswer
	methodWait  = "workqueue/wait"  // waitRequest -> waitAnswer

	methodRecall = "workqueue/recall" // recall -> nothing
	methodRow    = "workqueue/row"    // rowRequest -> rowAnswer

	methodBorrow = "workqueue/borrow" // borrowRequest -> borrowAnswer
	methodRenew  = "workqueue/renew"  // renewRequest -> renewAnswer
	methodRepay  = "workqueue/repay"  // repayment -> machine.FinishAnswer
	methodSpare  = "workqueue/spare"  // feed -> feedAnswer
)

const (
	stealBatch = 512       // tasks that a thief gets at once
	stealBytes = 256 << 10 // of their payloads, unless one alone has more
)

var errMalformed = errors.New("workqueue: malformed message")

// scribe walks the fields of a message, writing them or reading them.
//
// One walk for both directions, because then a field can never be written in one order and
// read in another. Unlike the messages of package machine these cannot gain fields: what is
// missing or left over is malformed. A new message needs a new method, or a cluster version.
type scribe struct {
	b       []byte
	reading bool
	bad     bool
}

func (s *scribe) num(v *uint64) {
	if !s.reading {
		s.b = binary.AppendUvarint(s.b, *v)
		return
	}
	x, n := binary.Uvarint(s.b)
	if n <= 0 {
		s.bad, s.b, *v = true, nil, 0
		return
	}
	*v, s.b = x, s.b[n:]
}

func (s *scribe) int(v *int) {
	u := uint64(*v)
	s.num(&u)
	if u >= 1<<31 {
		s.bad, u = true, 0
	}
	*v = int(u)
}

// dur codes a length of time; negative ones are 0.
func (s *scribe) dur(v *time.Duration) {
	u := uint64(max(*v, 0))
	s.num(&u)
	if u > 1<<63-1 {
		s.bad, u = true, 0
	}
	*v = time.Duration(u)
}

// bytes reads a slice that aliases the message.
func (s *scribe) bytes(v *[]byte) {
	n := uint64(len(*v))
	s.num(&n)
	if !s.reading {
		s.b = append(s.b, *v...)
		return
	}
	// Compared before anything is made: the length is the peer's word.
	if n > uint64(len(s.b)) {
		s.bad, s.b, *v = true, nil, nil
		return
	}
	// Cut to its length, or an append to one field would write over the next.
	*v, s.b = s.b[:n:n], s.b[n:]
}

func (s *scribe) str(v *string) {
	if !s.reading {
		s.b = binary.AppendUvarint(s.b, uint64(len(*v)))
		s.b = append(s.b, *v...)
		return
	}
	var raw []byte
	s.bytes(&raw)
	*v = string(raw)
}

// message is a request or a response.
type message interface{ fields(s *scribe) }

// Messages that carry tasks by the hundred are read into room that is used again. Who is
// done with one clears its list, because what is in there keeps the bytes that it came in.
var (
	answers = sync.Pool{New: func() any { return new(stealAnswer) }}
	reports = sync.Pool{New: func() any { return new(report) }}
)

// pack encodes a message.
func pack(m message) []byte {
	s := scribe{b: make([]byte, 0, size(m))}
	m.fields(&s)
	return s.b
}

// size is about how long the encoding of m is.
func size(m message) int {
	n := 128
	switch m := m.(type) {
	case *stealAnswer:
		for i := range m.tasks {
			n += 48 + len(m.tasks[i].payload) + len(m.tasks[i].checkpoint) + len(m.tasks[i].carry)
		}
	case *report:
		for i := range m.ends {
			n += 32 + len(m.ends[i].result) + len(m.ends[i].checkpoint) + len(m.ends[i].err)
		}
	}
	return n
}

// unpack decodes b into m, whose byte slices then alias b.
func unpack(b []byte, m message) error {
	s := scribe{b: b, reading: true}
	m.fields(&s)
	// Bytes left over are malformed as well: they are what a message of another kind looks like.
	if s.bad || len(s.b) > 0 {
		return errMalformed
	}
	return nil
}

// array codes a list whose elements take at least one byte each.
func array[T any](s *scribe, v *[]T, one func(*T)) {
	n := uint64(len(*v))
	s.num(&n)
	if s.reading {
		// Each element takes a byte at least, so a count beyond that is a lie.
		if n > uint64(len(s.b)) {
			s.bad, s.b = true, nil
			return
		}
		// Not for all at once: in memory an element takes far more than the byte it may have here.
		*v = slices.Grow((*v)[:0], int(min(n, stealBatch)))
	}
	for i := range n {
		if !s.reading {
			one(&(*v)[i])
			continue
		}
		var zero T
		*v = append(*v, zero)
		if one(&(*v)[i]); s.bad {
			return
		}
	}
}

// stealRequest asks an origin for tasks. Asks of one thief are numbered: a late copy
// of an earlier one gets nothing.
type stealRequest struct {
	queue string
	era   uint64 // what it was given in an earlier one it has forgotten
	ask   uint64
	ack   uint64 // the last chunk that arrived; a later one is taken back
	want  int    // 0: only settles what became of the last chunk
}

func (m *stealRequest) fields(s *scribe) {
	s.str(&m.queue)
	s.num(&m.era)
	s.num(&m.ask)
	s.num(&m.ack)
	s.int(&m.want)
}

// stealAnswer hands tasks over.
type stealAnswer struct {
	start uint64 // of the origin's engine
	seq   uint64 // of the last chunk given to this thief
	left  int    // tasks that the origin still has
	tasks []parcel
}

func (m *stealAnswer) fields(s *scribe) {
	s.num(&m.start)
	s.num(&m.seq)
	s.int(&m.left)
	array(s, &m.tasks, func(t *parcel) { t.fields(s) })
	// The carries follow only if a task has one. No task has before cluster version 2, which keeps
	// out the builds that would refuse them.
	if s.reading && len(s.b) == 0 || !s.reading && !m.carries() {
		return
	}
	for i := range m.tasks {
		s.str(&m.tasks[i].carry)
	}
	s.bad = s.bad || !m.carries()
}

func (m *stealAnswer) carries() bool {
	for i := range m.tasks {
		if m.tasks[i].carry != "" {
			return true
		}
	}
	return false
}

// parcel is a task handed over.
type parcel struct {
	number     uint64
	claim      uint64
	attempt    int
	failed     int
	own        allowance
	submitted  uint64        // Unix ns
	left       time.Duration // until its deadline; 0 none
	checkpoint []byte
	payload    []byte
	carry      string // coded by stealAnswer
}

func (t *parcel) fields(s *scribe) {
	s.num(&t.number)
	s.num(&t.claim)
	s.int(&t.attempt)
	s.int(&t.failed)
	s.int(&t.own.attempts)
	s.dur(&t.own.timeout)
	s.num(&t.submitted)
	s.dur(&t.left)
	s.bytes(&t.checkpoint)
	s.bytes(&t.payload)
}

// report tells an origin how attempts of its tasks ended.
type report struct {
	queue string
	start uint64 // of the engine that handed the tasks over
	ends  []ended
}

func (m *report) fields(s *scribe) {
	s.str(&m.queue)
	s.num(&m.start)
	array(s, &m.ends, func(e *ended) { e.fields(s) })
}

// ended is the end of one attempt.
type ended struct {
	number uint64
	claim  uint64
	verdict
}

func (e *ended) fields(s *scribe) {
	s.num(&e.number)
	s.num(&e.claim)
	end := uint64(e.end)
	s.num(&end)
	// An end that we do not know must not be taken for one that we do: the message is refused,
	// and the origin's record stays as it is.
	if end < uint64(done) || end > uint64(snooze) {
		s.bad, end = true, uint64(retry)
	}
	e.end = ending(end)
	s.dur(&e.delay)
	s.str(&e.err)
	s.bytes(&e.result)
	s.bytes(&e.checkpoint)
}

// recall tells a thief that tasks which it has were cancelled.
type recall struct {
	queue  string
	start  uint64 // of the engine that handed the tasks over
	claims []uint64
}

func (m *recall) fields(s *scribe) {
	s.str(&m.queue)
	s.num(&m.start)
	array(s, &m.claims, s.num)
}

// feed tells a node that there is work at an origin.
type feed struct{ queue, origin string }

func (m *feed) fields(s *scribe) { s.str(&m.queue); s.str(&m.origin) }

// feedAnswer says whether the node has room for work.
type feedAnswer struct{ full bool }

func (m *feedAnswer) fields(s *scribe) { s.flag(&m.full) }

// rowRequest asks a node who took tasks of a queue from it.
type rowRequest struct{ queue string }

func (m *rowRequest) fields(s *scribe) { s.str(&m.queue) }

// rowAnswer lists the nodes that took tasks.
type rowAnswer struct{ by []NodeLoad }

func (m *rowAnswer) fields(s *scribe) {
	array(s, &m.by, func(l *NodeLoad) {
		s.str(&l.Node)
		s.int(&l.Running)
		taken := uint64(l.Taken) // grows for as long as the node lives
		s.num(&taken)
		l.Taken = int(taken)
	})
}

// waitRequest asks an origin for the result of a task.
type waitRequest struct {
	queue         string
	start, number uint64
}

func (m *waitRequest) fields(s *scribe) { s.str(&m.queue); s.num(&m.start); s.num(&m.number) }

// waitAnswer is the result; without one the task is not finished yet, or unknown.
type waitAnswer struct {
	finished, unknown bool
	Result
}

func (m *waitAnswer) fields(s *scribe) {
	s.flag(&m.finished)
	s.flag(&m.unknown)
	s.str(&m.State)
	s.bytes(&m.Value)
	s.str(&m.Err)
	s.int(&m.Attempts)
	s.str(&m.Node)
}

// borrowRequest asks a node for durable tasks that it has claimed and not started.
type borrowRequest struct {
	queue   string
	loan    uint64 // the thief's name for it, which it never uses again
	session uint64 // of the thief, for a transfer
	want    int
}

func (m *borrowRequest) fields(s *scribe) {
	s.str(&m.queue)
	s.num(&m.loan)
	s.num(&m.session)
	s.int(&m.want)
}

// borrowAnswer lends tasks, or says that some are on their way through the ledger.
type borrowAnswer struct {
	term        time.Duration // of the lease, from when the request came
	left        int           // tasks that the lender can still spare
	transferred int
	tasks       []byte // a machine.Assignment, or nothing
}

func (m *borrowAnswer) fields(s *scribe) {
	s.dur(&m.term)
	s.int(&m.left)
	s.int(&m.transferred)
	s.bytes(&m.tasks)
}

// renewRequest pulls the lease of a loan. It is answered when there is news, or it is time for the next.
type renewRequest struct {
	queue   string
	loan    uint64
	revoked int // how many cancellations the thief has heard of
}

func (m *renewRequest) fields(s *scribe) {
	s.str(&m.queue)
	s.num(&m.loan)
	s.int(&m.revoked)
}

// renewAnswer extends a loan, or says that it is over.
type renewAnswer struct {
	term     time.Duration // as in borrowAnswer
	over     bool          // the loan is repaid, or has run out
	recalled bool          // the lender leaves, and has waited long enough
	revoked  []uint64      // further tasks that were cancelled
}

func (m *renewAnswer) fields(s *scribe) {
	s.dur(&m.term)
	s.flag(&m.over)
	s.flag(&m.recalled)
	array(s, &m.revoked, s.num)
}

// repayment tells a lender what the ledger is to be told of its tasks.
type repayment struct {
	queue string
	loan  uint64
	ends  []byte // a machine.Finish
}

func (m *repayment) fields(s *scribe) { s.str(&m.queue); s.num(&m.loan); s.bytes(&m.ends) }

func (s *scribe) flag(v *bool) {
	var u uint64
	if *v {
		u = 1
	}
	s.num(&u)
	*v = u != 0
}
