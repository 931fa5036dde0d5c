package peermsg

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/workqueue/internal/executor"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// The messages between nodes are coded by hand: they carry hundreds of small tasks
// each. Integers are unsigned varints, bytes and strings have their length in front.

// Methods that nodes call of one another.
const (
	MethodSteal  = "workqueue/steal" // StealRequest -> StealResponse
	MethodDone   = "workqueue/done"  // Report -> nothing
	MethodNotify = "workqueue/feed"  // Notify -> NotifyResponse
	MethodWait   = "workqueue/wait"  // WaitRequest -> WaitResponse
	MethodPoll   = "workqueue/poll"  // PollRequest -> PollResponse

	MethodCancel = "workqueue/recall" // Cancel -> nothing
	MethodSteals = "workqueue/row"    // StealsRequest -> StealsResponse

	MethodBorrow = "workqueue/borrow" // BorrowRequest -> BorrowResponse
	MethodRenew  = "workqueue/renew"  // RenewRequest -> RenewResponse
	MethodRepay  = "workqueue/repay"  // RepayRequest -> command.FinishAnswer
	MethodSpare  = "workqueue/spare"  // Notify -> NotifyResponse
)

const (
	MaxBatch      = 512       // tasks that a thief gets at once
	MaxBatchBytes = 256 << 10 // of their payloads, unless one alone has more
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

// Message is a request or a response.
type Message interface{ fields(s *scribe) }

// Messages that carry tasks by the hundred are read into room that is used again. Who is
// done with one clears its list, because what is in there keeps the bytes that it came in.
var (
	StealResponses = sync.Pool{New: func() any { return new(StealResponse) }}
	Reports        = sync.Pool{New: func() any { return new(Report) }}
)

// Encode encodes a message.
func Encode(m Message) []byte {
	s := scribe{b: make([]byte, 0, size(m))}
	m.fields(&s)
	return s.b
}

// size is about how long the encoding of m is.
func size(m Message) int {
	n := 128
	switch m := m.(type) {
	case *StealResponse:
		for i := range m.Tasks {
			n += 48 + len(m.Tasks[i].Payload) + len(m.Tasks[i].Checkpoint) + len(m.Tasks[i].Carry)
		}
	case *Report:
		for i := range m.Ends {
			n += 32 + len(m.Ends[i].Result) + len(m.Ends[i].Checkpoint) + len(m.Ends[i].Err)
		}
	}
	return n
}

// Decode decodes b into m, whose byte slices then alias b.
func Decode(b []byte, m Message) error {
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
		*v = slices.Grow((*v)[:0], int(min(n, MaxBatch)))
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

// StealRequest asks an origin for tasks. Asks of one thief are numbered: a late copy
// of an earlier one gets nothing.
type StealRequest struct {
	Queue string
	Epoch uint64 // what it was given in an earlier one it has forgotten
	Seq   uint64
	Ack   uint64 // the last chunk that arrived; a later one is taken back
	Want  int    // 0: only settles what became of the last chunk
}

func (m *StealRequest) fields(s *scribe) {
	s.str(&m.Queue)
	s.num(&m.Epoch)
	s.num(&m.Seq)
	s.num(&m.Ack)
	s.int(&m.Want)
}

// StealResponse hands tasks over.
type StealResponse struct {
	Instance uint64 // of the origin's engine
	Seq      uint64 // of the last chunk given to this thief
	Left     int    // tasks that the origin still has
	Tasks    []Task
}

func (m *StealResponse) fields(s *scribe) {
	s.num(&m.Instance)
	s.num(&m.Seq)
	s.int(&m.Left)
	array(s, &m.Tasks, func(t *Task) { t.fields(s) })
	// The carries follow only if a task has one.
	if s.reading && len(s.b) == 0 || !s.reading && !m.carries() {
		return
	}
	for i := range m.Tasks {
		s.str(&m.Tasks[i].Carry)
	}
	s.bad = s.bad || !m.carries()
}

func (m *StealResponse) carries() bool {
	for i := range m.Tasks {
		if m.Tasks[i].Carry != "" {
			return true
		}
	}
	return false
}

// Task is a task handed over.
type Task struct {
	Number     uint64
	Claim      uint64
	Attempt    int
	Failed     int
	Limits     executor.Limits
	Submitted  uint64        // Unix ns
	Left       time.Duration // until its deadline; 0 none
	Checkpoint []byte
	Payload    []byte
	Carry      string // coded by StealResponse
}

func (t *Task) fields(s *scribe) {
	s.num(&t.Number)
	s.num(&t.Claim)
	s.int(&t.Attempt)
	s.int(&t.Failed)
	s.int(&t.Limits.Attempts)
	s.dur(&t.Limits.Timeout)
	s.num(&t.Submitted)
	s.dur(&t.Left)
	s.bytes(&t.Checkpoint)
	s.bytes(&t.Payload)
}

// Report tells an origin how attempts of its tasks ended.
type Report struct {
	Queue    string
	Instance uint64 // of the engine that handed the tasks over
	Ends     []AttemptEnd
}

func (m *Report) fields(s *scribe) {
	s.str(&m.Queue)
	s.num(&m.Instance)
	array(s, &m.Ends, func(e *AttemptEnd) { e.fields(s) })
}

// AttemptEnd is the end of one attempt.
type AttemptEnd struct {
	Number uint64
	Claim  uint64
	executor.Outcome
}

func (e *AttemptEnd) fields(s *scribe) {
	s.num(&e.Number)
	s.num(&e.Claim)
	end := uint64(e.End)
	s.num(&end)
	// An end that we do not know must not be taken for one that we do: the message is refused,
	// and the origin's record stays as it is.
	if end < uint64(executor.Done) || end > uint64(executor.Snooze) {
		s.bad, end = true, uint64(executor.Retry)
	}
	e.End = executor.Disposition(end)
	s.dur(&e.Delay)
	s.str(&e.Err)
	s.bytes(&e.Result)
	s.bytes(&e.Checkpoint)
}

// Cancel tells a thief that tasks which it has were cancelled.
type Cancel struct {
	Queue    string
	Instance uint64 // of the engine that handed the tasks over
	Claims   []uint64
}

func (m *Cancel) fields(s *scribe) {
	s.str(&m.Queue)
	s.num(&m.Instance)
	array(s, &m.Claims, s.num)
}

// Notify tells a node that there is work at an origin.
type Notify struct{ Queue, Origin string }

func (m *Notify) fields(s *scribe) { s.str(&m.Queue); s.str(&m.Origin) }

// NotifyResponse says whether the node has room for work.
type NotifyResponse struct{ Full bool }

func (m *NotifyResponse) fields(s *scribe) { s.flag(&m.Full) }

// StealsRequest asks a node who took tasks of a queue from it.
type StealsRequest struct{ Queue string }

func (m *StealsRequest) fields(s *scribe) { s.str(&m.Queue) }

// StealsResponse lists the nodes that took tasks, and the sender itself if it handles the queue with a pool.
type StealsResponse struct{ By []queuetype.NodeLoad }

func (m *StealsResponse) fields(s *scribe) {
	array(s, &m.By, func(l *queuetype.NodeLoad) {
		s.str(&l.Node)
		s.int(&l.Running)
		taken := uint64(l.Taken) // grows for as long as the node lives
		s.num(&taken)
		l.Taken = int(taken)
	})
}

// WaitRequest asks an origin for the result of a task.
type WaitRequest struct {
	Queue            string
	Instance, Number uint64
}

func (m *WaitRequest) fields(s *scribe) { s.str(&m.Queue); s.num(&m.Instance); s.num(&m.Number) }

// WaitResponse is the result; without one the task is not finished yet, or unknown.
type WaitResponse struct {
	Finished, Unknown bool
	queuetype.Result
}

func (m *WaitResponse) fields(s *scribe) {
	s.flag(&m.Finished)
	s.flag(&m.Unknown)
	s.str(&m.State)
	s.bytes(&m.Value)
	s.str(&m.Err)
	s.int(&m.Attempts)
	s.str(&m.Node)
}

// PollRequest asks an origin which of some tasks have ended. It is answered at once.
type PollRequest struct {
	Queue    string
	Instance uint64
	Numbers  []uint64
}

func (m *PollRequest) fields(s *scribe) {
	s.str(&m.Queue)
	s.num(&m.Instance)
	array(s, &m.Numbers, s.num)
}

// PollResponse lists the tasks that are finished or unknown.
type PollResponse struct {
	Examined int // it covers this many of the request's numbers, from the first on
	Ended    []PolledTask
}

// PolledTask is one entry of a PollResponse.
type PolledTask struct {
	Number uint64
	WaitResponse
}

func (m *PollResponse) fields(s *scribe) {
	s.int(&m.Examined)
	array(s, &m.Ended, func(t *PolledTask) { s.num(&t.Number); t.fields(s) })
}

// BorrowRequest asks a node for durable tasks that it has claimed and not started.
type BorrowRequest struct {
	Queue   string
	Loan    uint64 // the thief's name for it, which it never uses again
	Session uint64 // of the thief, for a transfer
	Want    int
}

func (m *BorrowRequest) fields(s *scribe) {
	s.str(&m.Queue)
	s.num(&m.Loan)
	s.num(&m.Session)
	s.int(&m.Want)
}

// BorrowResponse lends tasks, or says that some are on their way through the ledger.
type BorrowResponse struct {
	Term        time.Duration // of the lease, from when the request came
	Left        int           // tasks that the lender can still spare
	Transferred int
	Tasks       []byte // a command.Assignment, or nothing
}

func (m *BorrowResponse) fields(s *scribe) {
	s.dur(&m.Term)
	s.int(&m.Left)
	s.int(&m.Transferred)
	s.bytes(&m.Tasks)
}

// RenewRequest pulls the lease of a loan. It is answered when there is news, or it is time for the next.
type RenewRequest struct {
	Queue   string
	Loan    uint64
	Revoked int // how many cancellations the thief has heard of
}

func (m *RenewRequest) fields(s *scribe) {
	s.str(&m.Queue)
	s.num(&m.Loan)
	s.int(&m.Revoked)
}

// RenewResponse extends a loan, or says that it is over.
type RenewResponse struct {
	Term     time.Duration // as in BorrowResponse
	Over     bool          // the loan is repaid, or has run out
	Recalled bool          // the lender leaves, and has waited long enough
	Revoked  []uint64      // further tasks that were cancelled
}

func (m *RenewResponse) fields(s *scribe) {
	s.dur(&m.Term)
	s.flag(&m.Over)
	s.flag(&m.Recalled)
	array(s, &m.Revoked, s.num)
}

// RepayRequest tells a lender what the ledger is to be told of its tasks.
type RepayRequest struct {
	Queue string
	Loan  uint64
	Ends  []byte // a command.Finish
}

func (m *RepayRequest) fields(s *scribe) { s.str(&m.Queue); s.num(&m.Loan); s.bytes(&m.Ends) }

func (s *scribe) flag(v *bool) {
	var u uint64
	if *v {
		u = 1
	}
	s.num(&u)
	*v = u != 0
}

// Hint says by gossip how many tasks of a queue wait at a node. By hints a thief chooses between two
// victims before it has asked either, and finds one whose news it has missed. A wrong one costs an ask.
type Hint struct {
	Queue uint64 // a checksum of mode and name, since a name may be as long as a whole Gossip message
	Tasks int
}

// MaxHints take 10 bytes each at most.
const MaxHints = 24

// Gossip is the hints that a node attaches to membership messages.
type Gossip struct{ Hints []Hint }

func (m *Gossip) fields(s *scribe) {
	array(s, &m.Hints, func(h *Hint) { s.num(&h.Queue); s.int(&h.Tasks) })
}
