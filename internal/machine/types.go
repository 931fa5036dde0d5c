package machine

import (
	"encoding/binary"

	"github.com/clatter-go/clatter/internal/version"
)

type (
	// SessionID names a session for ever: incarnation (20 bits) | counter (43 bits). 0 is
	// no session.
	SessionID uint64

	// Token is a fencing token: 0 | incarnation (20 bits) | counter (43 bits). Within one
	// incarnation the tokens of one lock name are consecutive; see L2.
	Token uint64

	// Rev is a revision of the observable state: each change has its own. The incarnation is on
	// top, as in Token.
	Rev uint64

	// TaskID names a task for ever, laid out as a Token.
	TaskID uint64
)

// counterBits are the lower bits of a token, an id or a revision. 43 bits last 279 years at
// 1000 a second; the 20 above them are the incarnation, and the highest is 0, so that a
// database without unsigned integers can store and compare a token.
const counterBits = 43

// Op says what a command does.
type Op uint8

// The numbers are stored in logs: they are never reused.
const (
	OpTick         Op = 1 // nothing but the time stamp of its entry
	OpOpenSession  Op = 2
	OpKeepAlive    Op = 3
	OpCloseSession Op = 4
	OpExpire       Op = 5
	OpEndSession   Op = 6  // body EndSession
	OpResume       Op = 7  // body Resume
	OpSuspend      Op = 8  // body Suspend
	OpAcquire      Op = 10 // body Acquire
	OpCancelWait   Op = 11 // body CancelWait
	OpRelease      Op = 12 // body Release
	OpAnnounce     Op = 13 // body Announce
	OpDowngrade    Op = 14 // body Downgrade
	OpRevoke       Op = 15 // body Revoke
	OpTransfer     Op = 16 // body Transfer
	OpResize       Op = 17 // body Resize
	OpTxn          Op = 20 // body Txn
	OpCompact      Op = 21 // body Compact
	OpAdmit        Op = 23 // body Admit
	OpAdd          Op = 30 // body Add
	OpSwapCounter  Op = 31 // body SwapCounter
	OpIDBlock      Op = 32 // body IDBlock
	OpTake         Op = 33 // body Take
	OpSetLimit     Op = 34 // body SetLimit
	OpQueue        Op = 40 // body Declaration
	OpSubmit       Op = 41 // body Submit
	OpWant         Op = 42 // body Want
	OpFinish       Op = 43 // body Finish
	OpCancelTask   Op = 44 // body CancelTask
	OpPause        Op = 45 // body Pause
	OpSweep        Op = 46 // body Sweep
	OpCron         Op = 47 // body Cron
	OpLend         Op = 48 // body Lend
	OpRunNow       Op = 75 // body RunNow
	OpBounds       Op = 50 // body Bounds
	OpRestore      Op = 51 // body Restore
	OpVersion      Op = 60 // body SetVersion

	OpDeleteQueue Op = 70 // body DeleteQueue

	OpReserve Op = 90 // body Reserve
	OpDelete  Op = 91 // body Delete
)

// Cmd is one command. Session, Seq make it unique: whatever copies of it are
// sent, one is applied (L4). Floor and Done say which earlier answers the sender
// has: they are forgotten, and late copies of those commands are refused.
type Cmd struct {
	Session SessionID
	Seq     uint64 // from Sequences(boot of the session) + 1; 0 for commands of no session

	// Floor and Done are acknowledgements: every sequence below Floor, and each one in Done,
	// which are above it, was answered or given up. One call without an answer holds Floor back
	// and not the room of all that came after it.
	Floor uint64
	Done  []uint64

	Op   Op
	Body []byte
	Once OnceKey // its Key is "" for a command that no caller has named

	// Waited is how many ns the sender had the command before it sent this copy. The delays and
	// deadlines of tasks in Body are shortened by it. From version 2 on.
	Waited uint64
}

func (c *Cmd) fields(k *coder) {
	k.u64((*uint64)(&c.Session))
	k.u64(&c.Seq)
	k.u64(&c.Floor)
	u64s(k, &c.Done)
	k.u8((*uint8)(&c.Op))
	k.bytes(&c.Body)
	if !k.reading && c.Once.Key == "" && c.Waited == 0 {
		return // most commands are shorter without the last fields
	}
	c.Once.fields(k)
	if k.has(version.Second) && (k.reading || c.Waited != 0) {
		k.u64(&c.Waited)
	}
}

// Encode is [Encode] with one allocation and one copy of the body. Every command takes this way, and
// behind a Message it would be on the heap, and its coder too.
func (c *Cmd) Encode() []byte {
	const head = 32 // the numbers before the body, mostly
	k := coder{b: make([]byte, 0, head+4*len(c.Done)+len(c.Body))}
	c.fields(&k)
	return k.b
}

// Decode is [Decode], likewise.
func (c *Cmd) Decode(b []byte) error {
	k := coder{b: b, reading: true}
	c.fields(&k)
	return k.err
}

// Stamp is what the leader adds to the commands of one entry.
type Stamp struct {
	// Proposer and Number name the entry, so that the node that packed it finds those who wait
	// for its answers: a raft id mixed with a boot, and that process's count of entries. An
	// index would not do, because another leader's entry may come to stand at it.
	Proposer uint64
	Number   uint64

	// Clock is cluster time, ns: monotonic over terms, standing while nobody leads. It is read
	// after the last command of the entry was taken from the queue: a stamp older than a
	// renewal in its own entry would let the session end while its owner still believes in it.
	Clock uint64

	// Wall is the leader's wall clock, Unix ns: for schedules and real time, never for leases,
	// because it may be set to any time at any moment.
	Wall int64

	// Version is the cluster version that the leader had applied when it wrote the entry; 0 is
	// written as 1. It is the first byte of the entry, so a build that is too old stops there.
	// It does not select the rules: the version in the state does.
	Version uint8
}

// AppendEntry appends the payload of one raft entry: the stamp, then each encoded
// command with its length in front.
func AppendEntry(b []byte, s Stamp, cmds [][]byte) []byte {
	b = append(b, max(s.Version, version.First))
	c := coder{b: b}
	s.fields(&c)
	b = binary.AppendUvarint(c.b, uint64(len(cmds)))
	for _, cmd := range cmds {
		b = binary.AppendUvarint(b, uint64(len(cmd)))
		b = append(b, cmd...)
	}
	return b
}

func (s *Stamp) fields(k *coder) {
	k.u64(&s.Proposer)
	k.u64(&s.Number)
	k.u64(&s.Clock)
	k.i64(&s.Wall)
}

// DecodeEntry reads what AppendEntry wrote. The commands alias b. That a command can be
// read is not checked here: whoever sent a malformed one is answered, and the others of
// its entry are carried out.
func DecodeEntry(b []byte) (s Stamp, cmds [][]byte, err error) {
	if s.Version, err = VersionOf(b); err != nil {
		return s, nil, err
	}
	c := coder{b: b[1:], reading: true}
	s.fields(&c)
	n := c.count(0)
	if c.err == nil {
		cmds = make([][]byte, n)
	}
	for i := range cmds {
		c.bytes(&cmds[i])
	}
	return s, cmds, c.err
}

// Code is the outcome of a command or a query, as the machine sees it.
type Code uint8

// The codes; they travel and are kept in snapshots, so a number is never reused. All but OK and
// Queued say that nothing has changed, unless their comment says more.
const (
	OK Code = 0

	// Queued: in line; N is the place, 1 is next. An EventGranted follows, or an
	// EventTurnedAway.
	Queued Code = 1

	// Locked: not to be had at once, and Try was set. Body is a LockInfo with the first 16
	// holders and waiters, N counts all who wait.
	Locked Code = 2

	// Deadlock: waiting would never end. Body is a Cycle.
	Deadlock Code = 3

	// NoSession: the session has ended: the sender's, or N if that is another.
	NoSession Code = 4

	// Stale: a late copy, whose answer was acknowledged or given up before. Nobody waits for it.
	Stale Code = 5

	// Conflict: a condition did not hold. N is its place, Rev the current revision of its key.
	Conflict Code = 6

	NotFound Code = 7

	// StaleToken: the hold that was named, as a guard or to change it, is not current.
	StaleToken Code = 8

	// Full: a bound was reached. N is the bound, Body what it bounds. See Bounds.
	Full Code = 9

	// Invalid: the command makes no sense, in whatever state. Body says why.
	Invalid Code = 10

	// Compacted: there is no history after the revision that was asked for. Rev is the oldest from
	// which there is.
	Compacted Code = 12

	// Unknown: an op or query that this version does not know.
	Unknown Code = 13

	// Cancelled: the wait was cancelled before it was granted.
	Cancelled Code = 14

	// WindowFull: too many answers are not acknowledged. N is the bound, Body says of whom. The
	// command was not applied, and copies of it are Stale.
	WindowFull Code = 15

	// KeyTaken: the OnceKey names a call that asked for something else.
	KeyTaken Code = 16

	// KeysFull: too many OnceKeys are too young to be forgotten. N is the bound.
	KeysFull Code = 17

	// TooMany: more permits than the semaphore has, which is N.
	TooMany Code = 18

	// Mismatch: the name is in use with another setting, N; of a limiter it is the Body, a Limit.
	Mismatch Code = 19

	// Refused: a Submit of a Txn was refused. N is its place, Body its Result.
	Refused Code = 20

	// Limited: the key has fewer tokens left. N is after how many ns there may be enough.
	Limited Code = 21

	// Busy answers only queries, from version 2 on: the answer depends on a cleanup that is under way.
	// The same query is answered once that is done.
	Busy Code = 30
)

// Result answers a command or a query.
type Result struct {
	Code Code

	// What these have is said at each command, query and code; they are 0 otherwise.
	Token Token  // of a grant
	Rev   Rev    // of the last change made, or read
	N     uint64 // counters, places, session ids
	Body  []byte // an encoded Message, or a text for people
}

func (r *Result) fields(k *coder) {
	k.u8((*uint8)(&r.Code))
	k.u64((*uint64)(&r.Token))
	k.u64((*uint64)(&r.Rev))
	k.u64(&r.N)
	k.bytes(&r.Body)
}

// EventKind says what happened.
type EventKind uint8

// The kinds of events, with what their fields mean. Those below 10 and EventCancel are to the
// Session that they name.
const (
	// EventGranted: the wait Seq became a hold with Token. Body is as in the answer to an
	// Acquire.
	EventGranted EventKind = 1

	// EventAssigned: Body is an Assignment, N its Total, Seq what that was before: who knows of
	// another number has missed one.
	EventAssigned EventKind = 2

	// EventClosed: it has ended.
	EventClosed EventKind = 3

	// EventRevoked: somebody wants the hold Seq back. N is 1 if it is ending. Body is the
	// reason.
	EventRevoked EventKind = 4

	// EventTurnedAway: the wait Seq asked for more permits than there are now, N, and has ended.
	EventTurnedAway EventKind = 5

	// EventEnding: it is ending, and nothing renews it any more. Body says why.
	EventEnding EventKind = 6

	// EventSettings: the settings of the queue Name, for which the session has a Declaration, have
	// changed. Body is a SettingsChange, or empty if the declaration was dropped.
	EventSettings EventKind = 9

	EventPut    EventKind = 10 // Name is the key, Body a Change
	EventDelete EventKind = 11 // Name is the key, Body a Change
	EventLeader EventKind = 12 // Name is the election, Body a LeaderInfo
	EventTask   EventKind = 13 // Name is the queue, N the task, Body a TaskResult: it is finished

	// EventCancel: the running task N is to be cancelled. Seq is SessionState.Cancels after
	// this.
	EventCancel EventKind = 14

	// EventRestored: a backup has replaced the state. No change leads from what a watcher
	// knows to what there is, so it reads everything anew.
	EventRestored EventKind = 15
)

// Event tells what a command changed.
//
// Events with a Session go to that session only and may be lost: the voter that would
// tell it may be cut off, or gone. Its owner asks again (QueryWait, QueryClaims) when the
// counters in its keepalive answers, or a new leader, say so. Without that, a grant that
// got lost would leave a lock taken by somebody who does not know.
//
// Events without one are observable: each has its own Rev, and Last marks the end of a
// transaction, so that a watcher can go on from any of them and knows when it has seen a
// whole.
type Event struct {
	Kind    EventKind
	Session SessionID // whom it is for; 0 for everybody who watches
	Seq     uint64    // of the Acquire that it is about, mostly
	Token   Token
	Rev     Rev    // its own, if it is observable
	Last    bool   // the last change of its transaction
	N       uint64 // by Kind, as the Body
	Name    string // of the lock, election, key or queue
	Body    []byte
}

func (e *Event) fields(k *coder) {
	k.u8((*uint8)(&e.Kind))
	k.u64((*uint64)(&e.Session))
	k.u64(&e.Seq)
	k.u64((*uint64)(&e.Token))
	k.u64((*uint64)(&e.Rev))
	k.flag(&e.Last)
	k.u64(&e.N)
	k.str(&e.Name)
	k.bytes(&e.Body)
}

// Outcome is what applying one entry produced: one answer per command, in order,
// and the events in the order in which they happened.
type Outcome struct {
	Stamp   Stamp
	Answers []Answer
	Events  []Event

	// WallJump is by how many ns the wall clock jumped since the previous entry, if by more than
	// WallTolerance and no outage explains it. It is for the log, and is not hashed.
	WallJump int64
}

// Answer is the result of one command of an entry.
type Answer struct {
	Session SessionID
	Seq     uint64
	Result  Result
}
