package command

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/version"
)

type (
	// SessionID names a session for ever. 0 is no session.
	SessionID uint64

	// Token is a fencing token. Between two restores, the tokens of one lock name are consecutive; see L2.
	Token uint64

	// Rev is a revision of the observable state: each change has its own.
	Rev uint64

	// TaskID names a task for ever.
	TaskID uint64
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

	Headroom Headroom // from version 3 on

	joinable bool   // see Joinable
	buffer   []byte // ends with Body; see NewCmd
}

func (c *Cmd) Fields(k *codec.Coder) {
	c.headFields(k)
	k.Bytes(&c.Body)
	c.tailFields(k)
}

// headFields codes the fields before the body.
func (c *Cmd) headFields(k *codec.Coder) {
	k.Uint64((*uint64)(&c.Session))
	k.Uint64(&c.Seq)
	k.Uint64(&c.Floor)
	codec.Uint64s(k, &c.Done)
	k.Uint8((*uint8)(&c.Op))
}

// tailFields codes the fields after the body.
func (c *Cmd) tailFields(k *codec.Coder) {
	headroom := k.Has(version.Third) && (k.Reading || c.Headroom != NoHeadroom)
	if !k.Reading && c.Once.Key == "" && c.Waited == 0 && !headroom {
		return // most commands are shorter without the last fields
	}
	c.Once.Fields(k)
	if k.Has(version.Second) && (k.Reading || c.Waited != 0 || headroom) {
		k.Uint64(&c.Waited)
	}
	if headroom {
		k.Uint8((*uint8)(&c.Headroom))
	}
}

// Encode is [Encode] with one allocation and one copy of the body. Every command takes this way, and
// behind a Message it would be on the heap, and its coder too.
func (c *Cmd) Encode() []byte {
	const head = 32 // the numbers before the body, mostly
	k := codec.Writer(make([]byte, 0, head+4*len(c.Done)+len(c.Body)), 0)
	c.Fields(&k)
	return k.Written()
}

// Decode is [Decode], likewise.
func (c *Cmd) Decode(b []byte) error {
	k := codec.Reader(b, 0)
	c.Fields(&k)
	return k.Err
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
	c := codec.Writer(b, 0)
	s.Fields(&c)
	b = binary.AppendUvarint(c.Written(), uint64(len(cmds)))
	for _, cmd := range cmds {
		b = binary.AppendUvarint(b, uint64(len(cmd)))
		b = append(b, cmd...)
	}
	return b
}

func (s *Stamp) Fields(k *codec.Coder) {
	k.Uint64(&s.Proposer)
	k.Uint64(&s.Number)
	k.Uint64(&s.Clock)
	k.Int64(&s.Wall)
}

// DecodeEntry reads what AppendEntry wrote. The commands alias b. That a command can be
// read is not checked here: whoever sent a malformed one is answered, and the others of
// its entry are carried out.
func DecodeEntry(b []byte) (s Stamp, cmds [][]byte, err error) {
	if s.Version, err = VersionOf(b); err != nil {
		return s, nil, err
	}
	c := codec.Reader(b[1:], 0)
	s.Fields(&c)
	n := c.Count(0)
	if c.Err == nil {
		cmds = make([][]byte, n)
	}
	for i := range cmds {
		c.Bytes(&cmds[i])
	}
	return s, cmds, c.Err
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
	// command was not applied. Copies of it are refused too, or are Stale; see version.RepeatedRefusals.
	WindowFull Code = 15

	// KeyTaken: the OnceKey names a call that asked for something else.
	KeyTaken Code = 16

	// KeysFull: too many OnceKeys are too young to be forgotten. N is the bound or their number. From
	// version.WholeOnceWindow on, Body has a text if they are those of programs.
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

	// Bound is the cause of a Full or WindowFull answer, from version 3 on. Read it with RefusedBy.
	Bound BoundID

	// What these have is said at each command, query and code; they are 0 otherwise.
	Token Token  // of a grant
	Rev   Rev    // of the last change made, or read
	N     uint64 // counters, places, session ids
	Body  []byte // an encoded Message, or a text for people
}

func (r *Result) Fields(k *codec.Coder) {
	k.Uint8((*uint8)(&r.Code))
	k.Uint64((*uint64)(&r.Token))
	k.Uint64((*uint64)(&r.Rev))
	k.Uint64(&r.N)
	k.Bytes(&r.Body)
	// Outside the state, where the coder has no version, a refusal of an older version keeps its bytes.
	if r.Code.exhausted() && k.Has(version.Third) && (k.Reading || k.Version != 0 || r.Bound != NoBound) {
		k.Uint8((*uint8)(&r.Bound))
	}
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

	// EventRecalled: another request wants the retained lock Seq, which is to be released when it is not in use.
	EventRecalled EventKind = 7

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

	// Spliced replaces Body, unless it is nil. It shares the large values of a Change with the state. It is not
	// coded, so an event must pass [Event.Whole] before it leaves the replica.
	Spliced *codec.Spliced
}

// Size returns the bytes of the name and the body, whether that is spliced or not.
func (e *Event) Size() int { return len(e.Name) + len(e.Body) + e.Spliced.Len() }

// Whole returns the event with its Body. A spliced body is assembled in *buffer, which it overwrites.
func (e *Event) Whole(buffer *[]byte) Event {
	whole := *e
	if e.Spliced != nil {
		*buffer = e.Spliced.AppendTo((*buffer)[:0])
		whole.Body, whole.Spliced = *buffer, nil
	}
	return whole
}

func (e *Event) Fields(k *codec.Coder) {
	k.Uint8((*uint8)(&e.Kind))
	k.Uint64((*uint64)(&e.Session))
	k.Uint64(&e.Seq)
	k.Uint64((*uint64)(&e.Token))
	k.Uint64((*uint64)(&e.Rev))
	k.Bool(&e.Last)
	k.Uint64(&e.N)
	k.String(&e.Name)
	k.Bytes(&e.Body)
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

	// Deaths are the tasks that died without a worker's word. They are for the log, and are not hashed.
	Deaths []Death

	// DeadLimits and RefusedCheckpoints are for the log and the metrics, and are not hashed.
	DeadLimits         []DeadLimit
	RefusedCheckpoints []RefusedCheckpoint
}

// RefusedCheckpoint reports that a limit has left a task with its previous checkpoint.
type RefusedCheckpoint struct {
	Queue string
	ID    TaskID
	Limit BoundID
}

// ExpiredLimit is the DeadLimit.Limit of the fixed limits on expired tasks.
const ExpiredLimit = "expired tasks"

// DeadShareLimit is the DeadLimit.Limit of the share of memory for dead tasks, which refuses instead of dropping.
const DeadShareLimit = "share of memory_bytes"

// DeadLimit reports that the dead tasks of a queue are near a limit, or that it has dropped some.
type DeadLimit struct {
	Queue, Limit string
	Dropped      uint64
}

// Death is a task that the state machine has declared dead.
type Death struct {
	Queue    string
	ID       TaskID
	Attempts uint64
	Cause    string // one of a few fixed texts
	Err      string
}

// Answer is the result of one command of an entry.
type Answer struct {
	Session SessionID
	Seq     uint64
	Result  Result
}

// FloatLimit is the number up to which a float64 holds every integer. From version.SmallNumbers on, tokens, IDs and
// revisions stay below it, unless the cluster or a backup that it restores has exceeded it already.
const FloatLimit = 1 << 53

// CounterBits are the lower bits of a token, an id or a revision in a cluster without small numbers. 43 bits last
// 279 years at 1000 a second; the 20 above them are the incarnation, and the highest is 0, so that a
// database without unsigned integers can store and compare a token.
const CounterBits = 43

// IncarnationOf returns the upper bits of a revision. Only [Era] tells whether they are its incarnation.
func IncarnationOf(r Rev) uint64 { return uint64(r) >> CounterBits }

// OnceKey names a call for the whole cluster, beyond any session: of all commands with
// one Key the first that succeeds is carried out, and each later one is answered with its
// result, whoever sends it. Digest is of what was asked for: a command with the key of
// another call is refused (KeyTaken).
//
// Session and sequence recognise the copies that the network makes, for as long as a
// session lives. A program that crashed and begins again has another session: only a name
// that follows from its work, such as that of an invoice, keeps it from doing that twice.
type OnceKey struct {
	Key    string
	Digest []byte
}

func (m *OnceKey) Fields(k *codec.Coder) { k.String(&m.Key); k.Bytes(&m.Digest) }

// These suffixes mark the once keys that the API derives from request IDs, whose results are stored apart
// from the others. From the version that knows a suffix on, it is not part of the key.
const (
	// RequestSuffix marks a random ID, from version 5 on. Build levels up to 9 send it.
	RequestSuffix = "/clatter.request"

	// AutomaticSuffix marks an ID that a client has generated only for its own retries, from
	// version.AutomaticRequestIDs on.
	AutomaticSuffix = "/clatter.auto"

	// UnmarkedSuffix marks a random ID whose client has not said who chose it, from the same version on. It
	// stands for RequestSuffix. If a full cluster would refuse the call then, its result takes the room of the
	// automatic IDs instead, and is kept just as long. Only build level 8 sends it.
	UnmarkedSuffix = "/clatter.unmarked"
)

// LatchPrefix begins the keys of latches. From version 3 on, deleting such a key voids the OnceKeys
// that counted it down.
const LatchPrefix = "clatter.barrier/latch/"

// OncePrefix begins the keys in which package once stores its results, and the names of its locks.
const OncePrefix = "clatter.once/"

// maxDigest is the length of a SHA-256, in bytes.
const maxDigest = 32

// OnceProblem says why a command cannot have its OnceKey. What names itself by its session
// and sequence (a hold, a wait, an end) would get the answer of another's.
func (c *Cmd) OnceProblem() string {
	switch {
	case !c.Op.has(takesOnce):
		return "this command takes none"
	case len(c.Once.Digest) > maxDigest:
		return "a digest has at most 32 bytes"
	}
	return NameProblem(c.Once.Key)
}

// OnlyEnds reports whether a command does nothing but end what there is. It is asked at a
// full table only, so that reading a transaction twice costs nothing otherwise.
func (c *Cmd) OnlyEnds() bool {
	switch {
	case c.Op.has(endsWork):
		return true
	case c.Op == OpTxn:
		var txn Txn
		in := codec.Reader(c.Body, 0)
		if txn.Fields(&in); in.Err != nil {
			return false
		}
		for i := range txn.Ops {
			if op := &txn.Ops[i]; op.Kind != KeyDelete || op.WantOld {
				return false // an old value of 1 MiB in the answer would take more than the delete gives back
			}
		}
		return len(txn.Ops) > 0
	}
	return false
}

// OpOf reads the op of an encoded Cmd and nothing else, because every command of every
// entry passes here: it makes no list of what was done.
func OpOf(cmd []byte) (op Op, ok bool) {
	k := codec.Reader(cmd, 0)
	var skipped uint64
	for range 3 { // session, sequence, floor
		k.Uint64(&skipped)
	}
	for range k.Count(0) {
		k.Uint64(&skipped)
	}
	k.Uint8((*uint8)(&op))
	return op, k.Err == nil
}

// SetVersion raises the cluster version. The commands that follow it, in the same entry too, run
// under the new rules. Only the leader proposes it. It changes nothing if the cluster is already
// at To or above. N of the answer is the version afterwards.
type SetVersion struct{ To uint64 }

func (m *SetVersion) Fields(k *codec.Coder) { k.Uint64(&m.To) }

// VersionOf returns the cluster version of a log entry, a snapshot or a backup. It fails if this
// build does not support that version.
func VersionOf(b []byte) (uint8, error) {
	switch {
	case len(b) == 0 || b[0] == 0:
		return 0, errors.New("the data does not start with a cluster version")
	case b[0] > version.Newest:
		return 0, UnsupportedVersion(uint64(b[0]))
	}
	return b[0], nil
}

// UnsupportedVersion returns the error for a cluster version above those of this build.
func UnsupportedVersion(v uint64) error {
	return fmt.Errorf("cluster version %d is newer than this build, which supports up to version %d: upgrade this node", v, version.Newest)
}

// NameProblem says what is wrong with a name of a lock, an election, a node or a queue.
// Names are shown in logs and on terminals, which control characters would forge.
func NameProblem(name string) string {
	if len(name) == 0 || len(name) > 256 {
		return "name must have 1 to 256 bytes"
	}
	if !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return "name must be UTF-8 without control characters"
	}
	return ""
}
