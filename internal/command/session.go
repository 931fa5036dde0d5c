package command

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"

	"github.com/clatter-go/clatter/internal/codec"
)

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

func (m *OpenSession) Fields(k *codec.Coder) {
	k.Uint64(&m.TTL)
	k.String(&m.Node)
	k.Uint64(&m.Boot)
	k.Uint64(&m.Nonce)
	k.Uint64(&m.Origin)
	k.Bytes(&m.Seal)
}

// KeepAlive renews sessions: all that a node has go in one command. The answer's Body is
// a KeepAliveAnswer. A copy renews them once more, which only lengthens what the owner
// does not count on.
type KeepAlive struct {
	Sessions []SessionID
	Boots    []uint64 // of each session as its owner knows it; those that are missing are 0
}

func (m *KeepAlive) Fields(k *codec.Coder) { codec.Uint64s(k, &m.Sessions); codec.Uint64s(k, &m.Boots) }

// BootAt returns the boot under which the i'th session is renewed.
func (m *KeepAlive) BootAt(i int) uint64 {
	if i >= len(m.Boots) {
		return 0
	}
	return m.Boots[i]
}

// KeepAliveAnswer has one state per session of the request, in its order.
type KeepAliveAnswer struct{ States []SessionState }

func (m *KeepAliveAnswer) Fields(k *codec.Coder) { codec.List(k, &m.States) }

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

func (m *SessionState) Fields(k *codec.Coder) {
	k.Bool(&m.Open)
	k.Uint64(&m.Grants)
	k.Uint64(&m.Assigned)
	k.Uint64(&m.Cancels)
	k.String(&m.Ended)
	codec.List(k, &m.Notes)
}

// Note is about one Acquire of a session. It is repeated until the owner has released or
// cancelled that, for a hold that is gone by a Release of any name.
type Note struct {
	Seq  uint64
	What NoteKind
	N    uint64
}

func (m *Note) Fields(k *codec.Coder) { k.Uint64(&m.Seq); k.Uint8((*uint8)(&m.What)); k.Uint64(&m.N) }

// NoteKind says what a Note tells.
type NoteKind uint8

// The notes; stored in snapshots.
const (
	NoteEnding   NoteKind = 1 // the hold is ending: it is free when its owner says so, or at a deadline
	NoteTooMany  NoteKind = 2 // the wait was turned away: the semaphore has only N permits now
	NoteGone     NoteKind = 3 // the hold was taken away, and others may have the name
	NoteRecalled NoteKind = 4 // see EventRecalled
)

// CloseSession ends the sender's session and all that hangs on it, in one step: its locks
// go to the next in line in the same entry.
type CloseSession struct {
	// Lost: its owner was cut off and had to stop, which is no giving back. All is as if the
	// session had expired: lock delays begin, and tasks count as lost.
	Lost bool
}

func (m *CloseSession) Fields(k *codec.Coder) { k.Bool(&m.Lost) }

// Expire ends overdue sessions, at most Limit of them, in the order of their deadlines.
// Only the leader proposes it; only it ends a session that did not close itself.
//
// Limit bounds how long one entry takes to apply. N of the answer is how many have ended.
type Expire struct{ Limit uint64 }

func (m *Expire) Fields(k *codec.Coder) { k.Uint64(&m.Limit) }

// EndSession marks a session as ending, which is not its sender's: from then on nothing
// extends it, and the answers to its renewals say so. What it holds is free when its
// owner closes it, or when the cluster clock passes its deadline as it stands now,
// because until then the owner may believe. NotFound: there is no such session.
type EndSession struct {
	Session SessionID
	Reason  string // for its owner; 1 to 256 bytes
}

func (m *EndSession) Fields(k *codec.Coder) { k.Uint64((*uint64)(&m.Session)); k.String(&m.Reason) }

// Suspend says that nobody believes in the sender's session any more, and that another
// process will resume it. What it holds stays its own for a TTL from now on; its waits end.
type Suspend struct{}

func (m *Suspend) Fields(*codec.Coder) {}

// Resume gives a session to the process that sends it. It is a change of holder: the
// session's boot rises by one, its dedup cache is emptied, every hold has its next token,
// the waits end, and whatever the process before still sends is refused. An Acquire of
// what the session holds is answered with that hold; what is not asked for within a TTL,
// from when it may be believed in, is free.
//
// All of that is for the process that was only thought to be dead. P1 holds a lock under
// token 7 and is paused; P2 resumes the session on another machine and writes. When P1
// goes on, both would write under token 7, and a resource could not tell them apart: so
// P2 has 8. And P2 knows none of P1's sequences: without a boot in them, its first
// command would be taken for a copy of P1's first and be answered with that one's result.
//
// The answer's Body is a SessionInfo; N is for how many ns from now on the process before
// may still believe. A copy, with the Nonce of the last Resume, changes nothing and is
// answered anew. NotFound: there is no such session, or it is ending, or Proof does not
// open it.
type Resume struct {
	Session SessionID
	Proof   []byte // opens the seal, see Proof
	Seal    []byte // for the next Resume

	// Of the process, as in OpenSession.
	Node                string
	Boot, Nonce, Origin uint64

	// Process is random, and the same in all that one process resumes. One that resumes a
	// session once more has ended its belief before: it need not wait for itself. 0 is none.
	Process uint64
}

func (m *Resume) Fields(k *codec.Coder) {
	k.Uint64((*uint64)(&m.Session))
	k.Bytes(&m.Proof)
	k.Bytes(&m.Seal)
	k.String(&m.Node)
	k.Uint64(&m.Boot)
	k.Uint64(&m.Nonce)
	k.Uint64(&m.Origin)
	k.Uint64(&m.Process)
}

// SessionInfo is a session as others see it.
type SessionInfo struct {
	ID        SessionID
	Node      string
	TTL       uint64 // ns
	Left      uint64 // ns of cluster time until it may be ended
	Holds     uint64
	Waits     uint64
	Since     int64  // the leader's wall clock when it was opened, Unix ns: for people
	Boot      uint64 // how often it was resumed
	Suspended bool
	Ended     string // why it is ending; "" if it is not
}

func (m *SessionInfo) Fields(k *codec.Coder) {
	k.Uint64((*uint64)(&m.ID))
	k.String(&m.Node)
	k.Uint64(&m.TTL)
	k.Uint64(&m.Left)
	k.Uint64(&m.Holds)
	k.Uint64(&m.Waits)
	k.Int64(&m.Since)
	k.Uint64(&m.Boot)
	k.Bool(&m.Suspended)
	k.String(&m.Ended)
}

// SessionList is a page of the open sessions, by id.
type SessionList struct {
	Sessions []SessionInfo
	More     bool
}

func (m *SessionList) Fields(k *codec.Coder) { codec.List(k, &m.Sessions); k.Bool(&m.More) }

// Interval is how long an owner waits between two renewals of a session, ns. Five of them fit in a
// lease, so that a change of leader, a second at most, costs one or two.
func Interval(ttl uint64) uint64 { return min(ttl/5, 2*second) }

// A sequence is the boot of its session (20 bits) | a counter from 1 (44 bits). So
// (session, boot, number) is one key: what a process sends is told by it from what the
// next one sends, who knows none of its numbers.
const (
	sequenceBits = 44
	MaxBoot      = 1<<20 - 1
)

// Sequences returns the number below the first sequence of a boot of a session.
func Sequences(boot uint64) uint64 { return boot << sequenceBits }

// BootOf returns the boot of the session that a sequence belongs to.
func BootOf(seq uint64) uint64 { return seq >> sequenceBits }

// Proof returns what opens a session for its next process, the boot'th. It follows from
// the session's secret and opens nothing else: it stands in the log ever after.
func Proof(secret []byte, boot uint64) []byte {
	mac := hmac.New(sha256.New, secret)
	mac.Write(binary.BigEndian.AppendUint64(nil, boot))
	return mac.Sum(nil)
}

// Seal returns what the state keeps instead of a proof.
func Seal(proof []byte) []byte {
	sum := sha256.Sum256(proof)
	return sum[:]
}
