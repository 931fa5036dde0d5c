package command

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/version"
)

// Space separates names of different kinds: a lock and an election may share one.
type Space uint8

// The spaces of names; stored in logs.
const (
	SpaceLock      Space = 1
	SpaceElection  Space = 2
	SpaceSemaphore Space = 3
)

// HoldRef names a hold: the session and the sequence of the Acquire that made it. A token
// alone is no identity: readers who are together have the same.
type HoldRef struct {
	Session SessionID
	Seq     uint64
}

func (m *HoldRef) Fields(k *codec.Coder) { k.Uint64((*uint64)(&m.Session)); k.Uint64(&m.Seq) }

// Problem says what is wrong with an Acquire, whatever the state is. The names must be in
// order, because places and snapshots are, and unique, because a request that stands
// behind itself is never granted.
func (c *Acquire) Problem() string {
	switch {
	case c.Space < SpaceLock || c.Space > SpaceSemaphore:
		return "unknown space"
	case len(c.Label) > MaxLabel:
		return "label is longer than 1 KiB"
	case len(c.Value) > MaxValue:
		return "value is larger than 64 KiB"
	case len(c.Lineage) > MaxLineage:
		return "more than 64 holds in the lineage"
	case c.Space != SpaceLock && (c.Shared || len(c.More) > 0):
		return "only locks can be shared or taken together"
	case c.Shared && len(c.More) > 0:
		return "several locks are taken for writing"
	case len(c.More) > maxMore:
		return "more than 128 names"
	case c.Space == SpaceSemaphore && (c.Permits == 0 || c.Limit == 0 || c.Limit > MaxPermits):
		return "a semaphore has 1 to 10 000 permits, and one is taken at least"
	case c.Space != SpaceSemaphore && (c.Permits != 0 || c.Limit != 0):
		return "only semaphores have permits"
	}
	last := c.Name
	for _, name := range c.More {
		if name <= last {
			return "the names are not in order, or one is there twice"
		}
		if why := NameProblem(name); why != "" {
			return why
		}
		last = name
	}
	return NameProblem(c.Name)
}

// Acquire asks for a lock, a leadership or permits of a semaphore.
//
// OK: it is held, with Token; for several locks, or for permits, Body is a Grants.
// Queued: it is in line, and an EventGranted follows. All else leaves nothing behind:
// Locked with Try, Deadlock with Lineage, TooMany and Mismatch of semaphores, Full beyond
// a bound.
type Acquire struct {
	Space Space
	Name  string
	Try   bool   // do not stand in line
	Label string // shown to those it blocks; at most 1 KiB
	Value []byte // elections: what the leader announces; at most 64 KiB. Locks: see ValueRetain

	// Lineage are the holds in whose context the call is made: the edges of the wait graph, by
	// which a deadlock is found. Without it none ever is.
	Lineage []HoldRef

	LockDelay uint64 // ns the name stays taken after this hold was lost, and not given back
	Score     uint64 // elections: preference; higher goes first, then first come
	Shared    bool   // locks: a reader, who holds it together with others

	// More are further locks, taken with Name or not at all; each is after the one before, and
	// after Name. At most 127.
	More []string

	MaxHold uint64 // ns after which the hold is marked as ending; 0 never
	Permits uint64 // semaphores: how many are asked for
	Limit   uint64 // semaphores: how many there are; the first use of a name decides
}

func (m *Acquire) Fields(k *codec.Coder) {
	k.Uint8((*uint8)(&m.Space))
	k.String(&m.Name)
	k.Bool(&m.Try)
	k.String(&m.Label)
	k.Bytes(&m.Value)
	codec.List(k, &m.Lineage)
	k.Uint64(&m.LockDelay)
	k.Uint64(&m.Score)
	k.Bool(&m.Shared)
	codec.Strings(k, &m.More)
	k.Uint64(&m.MaxHold)
	k.Uint64(&m.Permits)
	k.Uint64(&m.Limit)
}

// Values of an exclusive lock that concern retention (protocol 39). Below cluster version 3 they mean
// nothing, so a client can ask at any version.
const (
	// ValueRetain in an Acquire asks to be told when another request wants the lock. N of an OK
	// answer is 1 if the cluster agrees.
	ValueRetain = "\x00?"
	// ValueRetained is the value of such a hold until it is recalled.
	ValueRetained = "\x00!"
)

// Retained reports whether the holder of a lock may be keeping it without using it.
func (m *Owner) Retained() bool { return string(m.Value) == ValueRetained }

// Grants says what a hold of several locks, or of permits, has of each.
type Grants struct{ Each []Grant }

func (m *Grants) Fields(k *codec.Coder) { codec.List(k, &m.Each) }

// Grant is the token of one lock, or of one permit: Slot is its number, which one hold has
// at a time.
type Grant struct {
	Name  string
	Slot  uint64
	Token Token
}

func (m *Grant) Fields(k *codec.Coder) {
	k.String(&m.Name)
	k.Uint64(&m.Slot)
	k.Uint64((*uint64)(&m.Token))
}

// CancelWait ends the wait of the sender's Acquire with sequence Target. If that was
// granted it is released; if it was not applied yet, every late copy of it finds itself
// cancelled. Cancelled: it never held; OK: it held with Token and is released; NotFound:
// it had ended before.
type CancelWait struct {
	Space  Space
	Name   string
	Target uint64
}

func (m *CancelWait) Fields(k *codec.Coder) {
	k.Uint8((*uint8)(&m.Space))
	k.String(&m.Name)
	k.Uint64(&m.Target)
}

// Release frees the sender's hold Target if its token is still Token. NotFound: there is
// no such hold any more, as for a repeated Release beyond the window. StaleToken: it has
// another token by now.
type Release struct {
	Space  Space
	Name   string
	Target uint64
	Token  Token
}

func (m *Release) Fields(k *codec.Coder) {
	k.Uint8((*uint8)(&m.Space))
	k.String(&m.Name)
	k.Uint64(&m.Target)
	k.Uint64((*uint64)(&m.Token))
}

// Downgrade lets others read beside the sender's hold Target, which was for writing and
// has the answer's Token from then on. StaleToken: it is no such hold any more.
type Downgrade struct {
	Name   string
	Target uint64
	Token  Token
}

func (m *Downgrade) Fields(k *codec.Coder) {
	k.String(&m.Name)
	k.Uint64(&m.Target)
	k.Uint64((*uint64)(&m.Token))
}

// Revoke asks the holders of a name to let go, and makes them after Grace: a hold is then
// ending, see NoteEnding. The answer's N is how many were concerned; NotFound for none.
type Revoke struct {
	Space  Space
	Name   string
	Token  Token  // of the hold; 0 for whoever has it
	Grace  uint64 // ns
	Unsafe bool   // frees at once, whatever the holder believes
	Reason string

	// Holds, unless it is empty, spares all other holds, such as readers with the same token. It needs version.NamedHolds.
	Holds []HoldRef
}

// DelayOnly is a token that no hold has. From cluster version 5 on, an unsafe [Revoke] with it ends the
// lock delay of a name and leaves its holders alone.
const DelayOnly Token = 1<<64 - 1

func (m *Revoke) Fields(k *codec.Coder) {
	k.Uint8((*uint8)(&m.Space))
	k.String(&m.Name)
	k.Uint64((*uint64)(&m.Token))
	k.Uint64(&m.Grace)
	k.Bool(&m.Unsafe)
	k.String(&m.Reason)
	if k.Has(version.NamedHolds) && (k.Reading || len(m.Holds) > 0) {
		codec.List(k, &m.Holds)
	}
}

// Transfer puts the first candidate of Node before all others and ends the hold of the
// leader. N is 1, or 0 if Node leads already; Token is the present leader's, and what comes
// of it is observed after Rev. NotFound: it is no candidate.
type Transfer struct{ Name, Node string }

func (m *Transfer) Fields(k *codec.Coder) { k.String(&m.Name); k.String(&m.Node) }

// Resize sets how many permits a semaphore has. Requests may still state its first number, and from
// version 3 on its recent ones.
type Resize struct {
	Name    string
	First   uint64 // counts if the name was never used
	Permits uint64
}

func (m *Resize) Fields(k *codec.Coder) { k.String(&m.Name); k.Uint64(&m.First); k.Uint64(&m.Permits) }

// Announce changes the value of a leadership that is still current. The answer's Rev is
// that of the EventLeader; StaleToken: the sender leads no more.
type Announce struct {
	Name   string
	Target uint64
	Token  Token
	Value  []byte
}

func (m *Announce) Fields(k *codec.Coder) {
	k.String(&m.Name)
	k.Uint64(&m.Target)
	k.Uint64((*uint64)(&m.Token))
	k.Bytes(&m.Value)
}

// Guard makes a transaction depend on a hold or leadership: checked in the same apply as
// the write. It is what protects keys of the cluster from a holder that was paused, and
// still believes in a lock that others have by now.
type Guard struct {
	Space Space
	Name  string
	Hold  HoldRef
	Token Token
}

// Fields encodes or decodes the guard.
func (m *Guard) Fields(k *codec.Coder) {
	k.Uint8((*uint8)(&m.Space))
	k.String(&m.Name)
	m.Hold.Fields(k)
	k.Uint64((*uint64)(&m.Token))
}

// The limits of an Acquire.
const (
	MaxLabel   = 1 << 10  // bytes; shown in each answer that says who is in the way
	MaxValue   = 64 << 10 // bytes that a leader announces; they go to everybody who watches
	MaxLineage = 64       // holds in whose context a call is made
	maxMore    = 127      // further names of one Acquire
	MaxPermits = 10_000   // of a semaphore: to grant one costs a look at all that are held
)

// SpaceFence is where sessions run at fences. A run is asked for by an Acquire whose
// Score is the token; what CancelWait, Release and QueryWait say of holds and waits is
// true of runs and of those that wait for one.
const SpaceFence Space = 10

// Admit shows a token to a fence. StaleToken: a larger one, which is in the answer, was
// there before. Locked: it is admitted, but a run under a smaller one is not over.
type Admit struct {
	Name  string
	Token Token
}

func (m *Admit) Fields(k *codec.Coder) { k.String(&m.Name); k.Uint64((*uint64)(&m.Token)) }

// Owner is who holds or waits.
type Owner struct {
	Node  string
	Label string
	Hold  HoldRef
	Token Token  // 0 while waiting
	Since int64  // the leader's wall clock, Unix ns: for people
	Value []byte // of a leader

	Permits uint64 // of a semaphore
	Shared  bool   // a reader
	Ending  bool   // it was told to let go
}

func (m *Owner) Fields(k *codec.Coder) {
	k.String(&m.Node)
	k.String(&m.Label)
	m.Hold.Fields(k)
	k.Uint64((*uint64)(&m.Token))
	k.Int64(&m.Since)
	k.Bytes(&m.Value)
	k.Uint64(&m.Permits)
	k.Bool(&m.Shared)
	k.Bool(&m.Ending)
}

// LockInfo is a lock, an election or a semaphore: who has it and who stands in line, in order.
type LockInfo struct {
	Name    string
	Last    Token // the last token given
	Holders []Owner
	Waiters []Owner
	Permits uint64 // of a semaphore, all together
	Delay   uint64 // ns for which the name stays taken at least; 0 without a lock delay
	Usage   Usage
	Held    uint64 // how many have it: Holders are the first of them
	Waiting uint64 // likewise of Waiters
	Free    uint64 // ns since the last holder let go; 0 while somebody has it
}

func (m *LockInfo) Fields(k *codec.Coder) {
	k.String(&m.Name)
	k.Uint64((*uint64)(&m.Last))
	codec.List(k, &m.Holders)
	codec.List(k, &m.Waiters)
	k.Uint64(&m.Permits)
	k.Uint64(&m.Delay)
	m.Usage.Fields(k)
	k.Uint64(&m.Held)
	k.Uint64(&m.Waiting)
	k.Uint64(&m.Free)
}

// LockList is a page of names, sorted.
type LockList struct {
	Locks []LockInfo
	More  bool
}

func (m *LockList) Fields(k *codec.Coder) { codec.List(k, &m.Locks); k.Bool(&m.More) }

// Usage sums up a lock, an election or a semaphore since its name was first used or,
// if it has been forgotten since, used again. Times are cluster time in ns.
type Usage struct {
	Holds  uint64 // that have ended
	Held   uint64 // for how long, all together
	Lost   uint64 // that were not given back: expired, or taken away
	Waits  uint64 // holds that had to wait first
	Waited uint64 // for how long, all together
	Vacant uint64 // time between two holders
}

func (m *Usage) Fields(k *codec.Coder) {
	for _, v := range []*uint64{&m.Holds, &m.Held, &m.Lost, &m.Waits, &m.Waited, &m.Vacant} {
		k.Uint64(v)
	}
}

// LeaderInfo is the Body of EventLeader.
type LeaderInfo struct {
	Node   string
	Value  []byte
	Epoch  Token
	Vacant bool
}

func (m *LeaderInfo) Fields(k *codec.Coder) {
	k.String(&m.Node)
	k.Bytes(&m.Value)
	k.Uint64((*uint64)(&m.Epoch))
	k.Bool(&m.Vacant)
}

// Edge of a wait graph: Waiter stands in line for Lock, which Holder has.
type Edge struct {
	Lock           string
	Waiter, Holder Owner
}

func (m *Edge) Fields(k *codec.Coder) {
	k.String(&m.Lock)
	m.Waiter.Fields(k)
	m.Holder.Fields(k)
}

// Cycle is the Body of a Deadlock: each edge's holder waits in the next edge.
type Cycle struct{ Edges []Edge }

func (m *Cycle) Fields(k *codec.Coder) { codec.List(k, &m.Edges) }
