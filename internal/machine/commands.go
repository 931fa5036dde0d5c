package machine

import "github.com/clatter-go/clatter/internal/version"

// OpenSession opens a session. The answer's N is its id. A copy with the nonce of
// an open session of the same node and boot is answered with that session.
type OpenSession struct {
	TTL   uint64 // ns of cluster time; the session may be ended 1.1 TTL after its last renewal
	Node  string // for people, and to tell that a worker which was lost is back
	Boot  uint64 // grows with every start of the node
	Nonce uint64 // random: a copy of this command has the same

	// Origin names the data directory that the node runs on, which one process at a
	// time can have locked; 0 is none. A higher boot of the same origin proves that the
	// process of the lower one is gone, so that all of its sessions end at once, those
	// that claim tasks too. A name proves nothing: it may be in use twice.
	Origin uint64

	// Seal is what a Resume has to open, see Proof. With none the session ends with its process.
	// One that can be resumed takes no tasks and runs at no fence.
	Seal []byte
}

func (m *OpenSession) fields(k *coder) {
	k.u64(&m.TTL)
	k.str(&m.Node)
	k.u64(&m.Boot)
	k.u64(&m.Nonce)
	k.u64(&m.Origin)
	k.bytes(&m.Seal)
}

// KeepAlive renews sessions: all that a node has go in one command. The answer's Body is
// a KeepAliveAnswer. A copy renews them once more, which only lengthens what the owner
// does not count on.
type KeepAlive struct {
	Sessions []SessionID
	Boots    []uint64 // of each session as its owner knows it; those that are missing are 0
}

func (m *KeepAlive) fields(k *coder) { u64s(k, &m.Sessions); u64s(k, &m.Boots) }

// KeepAliveAnswer has one state per session of the request, in its order.
type KeepAliveAnswer struct{ States []SessionState }

func (m *KeepAliveAnswer) fields(k *coder) { list(k, &m.States) }

// SessionState lets an owner see that notices were lost: it counts all grants of waits,
// all task assignments and all cancellations of running tasks that the session ever had.
// An owner that knows of fewer asks for what it has missed.
type SessionState struct {
	Open     bool
	Grants   uint64
	Assigned uint64
	Cancels  uint64
	Ended    string // why the session is ending, see EndSession: it is not open any more

	// What the owner must know before it takes this answer for a renewal: a hold that is
	// ending is not renewed with its session.
	Notes []Note
}

func (m *SessionState) fields(k *coder) {
	k.flag(&m.Open)
	k.u64(&m.Grants)
	k.u64(&m.Assigned)
	k.u64(&m.Cancels)
	k.str(&m.Ended)
	list(k, &m.Notes)
}

// Note is about one Acquire of a session. It is repeated until the owner has released or
// cancelled that, for a hold that is gone by a Release of any name.
type Note struct {
	Seq  uint64
	What NoteKind
	N    uint64
}

func (m *Note) fields(k *coder) { k.u64(&m.Seq); k.u8((*uint8)(&m.What)); k.u64(&m.N) }

// NoteKind says what a Note tells.
type NoteKind uint8

// The notes; stored in snapshots.
const (
	NoteEnding  NoteKind = 1 // the hold is ending: it is free when its owner says so, or at a deadline
	NoteTooMany NoteKind = 2 // the wait was turned away: the semaphore has only N permits now
	NoteGone    NoteKind = 3 // the hold was taken away, and others may have the name
)

// CloseSession ends the sender's session and all that hangs on it, in one step: its locks
// go to the next in line in the same entry.
type CloseSession struct {
	// Lost: its owner was cut off and had to stop, which is no giving back. All is as if the
	// session had expired: lock delays begin, and tasks count as lost.
	Lost bool
}

func (m *CloseSession) fields(k *coder) { k.flag(&m.Lost) }

// Expire ends overdue sessions, at most Limit of them, in the order of their deadlines.
// Only the leader proposes it; only it ends a session that did not close itself.
//
// Limit bounds how long one entry takes to apply. N of the answer is how many have ended.
type Expire struct{ Limit uint64 }

func (m *Expire) fields(k *coder) { k.u64(&m.Limit) }

// Txn is the one command that changes keys: all conditions hold and all operations are
// done, or nothing is. The answer's Rev is that of the last change; its Body is a
// TxnAnswer.
//
// StaleToken: a guard is not current. Conflict: a check does not hold, N is which and Rev
// what its key has. NoSession: N is that of an ephemeral key. Full, and Refused for its
// tasks.
type Txn struct {
	Guards []Guard // holds that must be current
	Checks []Check // revisions that keys must have
	Ops    []KeyOp // at most 128, as many as of each kind of condition; with tasks 1 MiB in all

	// Submits are tasks that are submitted in the same step, to at most 128 queues. One that is a
	// duplicate is no reason to refuse the others.
	Submits []Submit
}

func (m *Txn) fields(k *coder) {
	list(k, &m.Guards)
	list(k, &m.Checks)
	list(k, &m.Ops)
	list(k, &m.Submits)
}

// Check holds if the key's revision is Rev; 0 means that the key does not exist. A
// revision is never given twice, so a key that was changed and changed back does not pass
// for the same.
type Check struct {
	Key string
	Rev Rev
}

func (m *Check) fields(k *coder) { k.str(&m.Key); k.u64((*uint64)(&m.Rev)) }

// KeyOpKind says what a KeyOp does.
type KeyOpKind uint8

// The operations on keys; stored in logs.
const (
	KeyPut    KeyOpKind = 1
	KeyDelete KeyOpKind = 2
	KeyAppend KeyOpKind = 3 // put at Key + the next number of that directory, 20 digits
)

// KeyOp is one change of a Txn.
type KeyOp struct {
	Kind    KeyOpKind
	Key     string
	Value   []byte
	Session SessionID // ephemeral: the key goes with this session; 0 stays
	TTL     uint64    // ns of cluster time after which the key goes; 0 stays
	WantOld bool      // the answer carries the entry that was replaced

	RealTime bool // TTL is in real time, which includes outages; from version 2 on
}

func (m *KeyOp) fields(k *coder) {
	k.u8((*uint8)(&m.Kind))
	k.str(&m.Key)
	k.bytes(&m.Value)
	k.u64((*uint64)(&m.Session))
	k.u64(&m.TTL)
	k.flag(&m.WantOld)
	if k.has(version.Second) && (k.reading || m.RealTime) { // if unset, the digests of once keys are those of version 1
		k.flag(&m.RealTime)
	}
}

// TxnAnswer has the key (as made by KeyAppend), revision and old entry of each operation.
type TxnAnswer struct {
	Done      []KeyDone
	Submitted []SubmitAnswer // one for each Submit
}

func (m *TxnAnswer) fields(k *coder) { list(k, &m.Done); list(k, &m.Submitted) }

// KeyDone answers one KeyOp.
type KeyDone struct {
	Key    string
	Rev    Rev      // 0: a delete of what was not there
	HadOld bool     // with KeyOp.WantOld: there was an entry before
	Old    KeyEntry // and this was it
}

func (m *KeyDone) fields(k *coder) {
	k.str(&m.Key)
	k.u64((*uint64)(&m.Rev))
	k.flag(&m.HadOld)
	m.Old.fields(k)
}

// KeyEntry is a key as it stands at a revision.
type KeyEntry struct {
	Key          string
	Value        []byte
	Rev, Created Rev       // of the last change, and of the first after it did not exist
	Session      SessionID // that it goes with; 0 for none
}

func (m *KeyEntry) fields(k *coder) {
	k.str(&m.Key)
	k.bytes(&m.Value)
	k.u64((*uint64)(&m.Rev))
	k.u64((*uint64)(&m.Created))
	k.u64((*uint64)(&m.Session))
}

// Change is the Body of EventPut and EventDelete. It has the entry before, too: whoever
// keeps an index of its own need not keep the values.
type Change struct {
	Entry   KeyEntry // of a delete: key and revision of the delete
	HadPrev bool
	Prev    KeyEntry
	Expired bool // a session or a TTL ended it, not a command
}

func (m *Change) fields(k *coder) {
	m.Entry.fields(k)
	k.flag(&m.HadPrev)
	m.Prev.fields(k)
	k.flag(&m.Expired)
}

// Compact forgets history up to and with Rev. The answer's Rev is up to where it is
// forgotten. Invalid: that has not happened yet.
type Compact struct{ Rev Rev }

func (m *Compact) fields(k *coder) { k.u64((*uint64)(&m.Rev)) }

// Add adds to a counter and answers with its new value in N (two's complement).
type Add struct {
	Name  string
	Delta int64
}

func (m *Add) fields(k *coder) { k.str(&m.Name); k.i64(&m.Delta) }

// SwapCounter sets a counter to New if it is Old: OK or Conflict; N is the value after.
type SwapCounter struct {
	Name     string
	Old, New int64
}

func (m *SwapCounter) fields(k *coder) { k.str(&m.Name); k.i64(&m.Old); k.i64(&m.New) }

// IDBlock reserves Size ids of a name; N is the first. Ids carry the incarnation on top.
type IDBlock struct {
	Name string
	Size uint64
}

func (m *IDBlock) fields(k *coder) { k.str(&m.Name); k.u64(&m.Size) }

// QueueSettings are replicated, because apply consults them: where each node had its own, one
// would refuse a task that another takes.
type QueueSettings struct {
	Queue     string
	MaxReady  uint64 // tasks not started, delayed ones included: Submit beyond it is Full; 0 is 1 000 000
	Retention uint64 // ns of real time a finished task is kept, at most 100 000 of them; 0 is one hour

	// MaxRunning is how many tasks run at a time, cluster-wide; 0 is no cap.
	MaxRunning uint64

	// MaxCrashes is after how many losses that followed another one a task is dead; 0 is 3, 255
	// the most. With the second in a row it is a suspect, as all that were lost with it are: the one
	// that kills its workers takes the others along. Suspects are tried again one at a time.
	MaxCrashes uint64

	Every uint64 // ns of cluster time between two starts, on average and cluster-wide; 0 is no bound
	Burst uint64 // starts that may come at once after a pause; 0 is 1

	// DeadRetention is how many ns of real time a dead task is kept; 0 is 14 days, or Retention if
	// that is longer. From version 2 on.
	DeadRetention uint64
	Starts, Per   uint64 // the rate that Every was computed from, for display only
	MaxPerKey     uint64 // tasks of one FairKey that run at a time; 0 is no cap. From version 2 on
}

func (m *QueueSettings) fields(k *coder) {
	k.str(&m.Queue)
	k.u64(&m.MaxReady)
	k.u64(&m.Retention)
	k.u64(&m.MaxRunning)
	k.u64(&m.MaxCrashes)
	k.u64(&m.Every)
	k.u64(&m.Burst)
	if k.has(version.Second) {
		k.u64(&m.DeadRetention)
		k.u64(&m.Starts)
		k.u64(&m.Per)
		k.u64(&m.MaxPerKey)
	}
}

// The life of a task, by the commands that move it:
//
//	Submit       it is ready, or waits: for its time (Delay), for others (After), or for
//	             the task before it that has the same OrderKey
//	Want         a session is ready for work: an EventAssigned brings it the task, with a claim
//	Finish       EndDone, EndDiscard and EndDead end it; EndRetry and EndRelease make it ready again
//	CancelTask   ends it; a worker that has it is told to stop
//	Expire       of its worker's session: it is ready again, as a suspect
//	Sweep        makes a dead one ready again, or forgets it
//
// What a worker says counts under the claim that it has, and only as long as that is the
// current one. So a worker that was cut off for so long that its task went to another can
// neither end nor undo it.

// Submit puts tasks in a queue. The answer's Body is a SubmitAnswer. All are taken or
// none is: Full, or NotFound if one of them is to wait for a task that is forgotten.
type Submit struct {
	Queue string
	Tasks []TaskSpec
}

func (m *Submit) fields(k *coder) { k.str(&m.Queue); list(k, &m.Tasks) }

// TaskSpec is one task to submit.
type TaskSpec struct {
	Payload  []byte // at most 1 MiB
	Delay    uint64 // ns of real time until it is ready
	Priority uint8  // 0 to 9; higher first
	Deadline uint64 // ns of real time from the submit after which it is not started any more; 0 never

	// Unique is a key that one task of the queue has at a time; "" is none. It is taken for
	// Window, ns of real time, and with a Window of 0 until the task has ended. The dead
	// and the cancelled free it at once, so that the work can be submitted again.
	Unique string
	Window uint64

	OrderKey string   // tasks of one key run one at a time, in order
	Needs    []string // labels, sorted, that the worker must have
	Soft     bool     // or better has, if such a one is ready
	After    []TaskID // it starts when all of these are done, and is dead if one of them is not to be
	Own      Allowance

	// From version 2 on.
	FairKey    string // keys take turns; "" is none
	UntilStart bool   // Unique is free once the task is assigned
	Carry      string // opaque context that is given to its workers; at most maxCarry bytes
}

func (m *TaskSpec) fields(k *coder) {
	k.bytes(&m.Payload)
	k.u64(&m.Delay)
	k.u8(&m.Priority)
	k.u64(&m.Deadline)
	k.str(&m.Unique)
	k.u64(&m.Window)
	k.str(&m.OrderKey)
	strs(k, &m.Needs)
	k.flag(&m.Soft)
	u64s(k, &m.After)
	m.Own.fields(k)
	if k.has(version.Second) {
		k.str(&m.FairKey)
		k.flag(&m.UntilStart)
		k.carry(&m.Carry)
	}
}

// SubmitAnswer has the id of each task in order, and which of them are
// duplicates: those ids are of the task that has the unique key.
type SubmitAnswer struct {
	IDs        []TaskID
	Duplicates []uint64 // places in IDs
}

func (m *SubmitAnswer) fields(k *coder) { u64s(k, &m.IDs); u64s(k, &m.Duplicates) }

// Want says how many tasks of a queue the sender's session is ready to be given beyond
// those that it has now. It replaces the earlier wish. Ready tasks are assigned in the
// same apply, and later ones as they become ready, to the hungry sessions in turn, first to
// those that have none: an EventAssigned carries them.
//
// So a worker that has nothing to do asks once and is told; nobody asks again and again
// whether there is work. While its renewals stay away it is passed over, and its wish stands.
type Want struct {
	Queue  string
	N      uint64
	Labels []string // of the node, sorted

	// Reader stands for the payloads that the worker can decode; 0 is none. A task that was handed
	// back with the same [End].Reader is not assigned to it. From version 2 on.
	Reader uint64
}

func (m *Want) fields(k *coder) {
	k.str(&m.Queue)
	k.u64(&m.N)
	strs(k, &m.Labels)
	if k.has(version.Second) {
		k.u64(&m.Reader)
	}
}

// Assignment is the Body of EventAssigned and of the answer of QueryClaims.
type Assignment struct {
	Queue string
	Tasks []Assigned
	Want  uint64 // what the session is still ready to be given
	Total uint64 // the session's SessionState.Assigned after this
}

func (m *Assignment) fields(k *coder) {
	k.str(&m.Queue)
	list(k, &m.Tasks)
	k.u64(&m.Want)
	k.u64(&m.Total)
}

// Assigned is a task with its current claim (T1). Claims grow with every
// assignment in the ledger, also over the tasks of one OrderKey: their order fences what these
// write. They are not consecutive for one task.
type Assigned struct {
	ID         TaskID
	Claim      Token
	Attempt    uint64 // 1 is the first
	Priority   uint8
	OrderKey   string
	Submitted  int64  // the leader's wall clock at the submit, Unix ns
	Deadline   uint64 // real time; 0 none
	Checkpoint []byte
	Payload    []byte
	Lost       uint64 // attempts before this one that ended with their worker, not by it
	Cancelled  bool   // the task was cancelled: whatever end is reported only says that the worker has stopped
	Own        Allowance
	Lendable   bool   // any node may run it, see Lend: it asks for no labels, and its last worker was not lost
	Confirm    bool   // the worker must not start it before its EndReceived is answered
	Carry      string // see TaskSpec
}

func (m *Assigned) fields(k *coder) {
	k.u64((*uint64)(&m.ID))
	k.u64((*uint64)(&m.Claim))
	k.u64(&m.Attempt)
	k.u8(&m.Priority)
	k.str(&m.OrderKey)
	k.i64(&m.Submitted)
	k.u64(&m.Deadline)
	k.bytes(&m.Checkpoint)
	k.bytes(&m.Payload)
	k.u64(&m.Lost)
	k.flag(&m.Cancelled)
	m.Own.fields(k)
	k.flag(&m.Lendable)
	if k.has(version.Second) {
		k.flag(&m.Confirm)
		k.carry(&m.Carry)
	}
}

// CancelTask ends a task that is not finished. The session of a running one is told by
// EventCancel: its Finish is refused, but until then its place is taken, in the lane of
// an OrderKey and among MaxRunning, because its handler may still be at work. Conflict: it was
// finished before; Body is its TaskResult.
type CancelTask struct {
	ID     TaskID
	Reason string
	Queue  string // a task of another queue is NotFound; "" is any. From version 2 on
}

func (m *CancelTask) fields(k *coder) {
	k.u64((*uint64)(&m.ID))
	k.str(&m.Reason)
	if k.has(version.Second) {
		k.str(&m.Queue)
	}
}

// TaskResult is the Body of EventTask and of the answer of QueryTask.
type TaskResult struct {
	ID       TaskID
	State    string // ready, scheduled, waiting, running, done, dead, discarded, cancelled
	Attempts uint64 // begun so far; those that were handed back do not count
	Node     string // that has it, or had it last
	Err      string // of the last attempt that failed
	Value    []byte // what its handler returned
}

func (m *TaskResult) fields(k *coder) {
	k.u64((*uint64)(&m.ID))
	k.str(&m.State)
	k.u64(&m.Attempts)
	k.str(&m.Node)
	k.str(&m.Err)
	k.bytes(&m.Value)
}
