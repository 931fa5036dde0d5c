package machine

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

func (m *HoldRef) fields(k *coder) { k.u64((*uint64)(&m.Session)); k.u64(&m.Seq) }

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
	Value []byte // elections: what the leader announces; at most 64 KiB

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

func (m *Acquire) fields(k *coder) {
	k.u8((*uint8)(&m.Space))
	k.str(&m.Name)
	k.flag(&m.Try)
	k.str(&m.Label)
	k.bytes(&m.Value)
	list(k, &m.Lineage)
	k.u64(&m.LockDelay)
	k.u64(&m.Score)
	k.flag(&m.Shared)
	strs(k, &m.More)
	k.u64(&m.MaxHold)
	k.u64(&m.Permits)
	k.u64(&m.Limit)
}

// Grants says what a hold of several locks, or of permits, has of each.
type Grants struct{ Each []Grant }

func (m *Grants) fields(k *coder) { list(k, &m.Each) }

// Grant is the token of one lock, or of one permit: Slot is its number, which one hold has
// at a time.
type Grant struct {
	Name  string
	Slot  uint64
	Token Token
}

func (m *Grant) fields(k *coder) { k.str(&m.Name); k.u64(&m.Slot); k.u64((*uint64)(&m.Token)) }

// CancelWait ends the wait of the sender's Acquire with sequence Target. If that was
// granted it is released; if it was not applied yet, every late copy of it finds itself
// cancelled. Cancelled: it never held; OK: it held with Token and is released; NotFound:
// it had ended before.
type CancelWait struct {
	Space  Space
	Name   string
	Target uint64
}

func (m *CancelWait) fields(k *coder) {
	k.u8((*uint8)(&m.Space))
	k.str(&m.Name)
	k.u64(&m.Target)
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

func (m *Release) fields(k *coder) {
	k.u8((*uint8)(&m.Space))
	k.str(&m.Name)
	k.u64(&m.Target)
	k.u64((*uint64)(&m.Token))
}

// Downgrade lets others read beside the sender's hold Target, which was for writing and
// has the answer's Token from then on. StaleToken: it is no such hold any more.
type Downgrade struct {
	Name   string
	Target uint64
	Token  Token
}

func (m *Downgrade) fields(k *coder) {
	k.str(&m.Name)
	k.u64(&m.Target)
	k.u64((*uint64)(&m.Token))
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
}

func (m *Revoke) fields(k *coder) {
	k.u8((*uint8)(&m.Space))
	k.str(&m.Name)
	k.u64((*uint64)(&m.Token))
	k.u64(&m.Grace)
	k.flag(&m.Unsafe)
	k.str(&m.Reason)
}

// Transfer puts the first candidate of Node before all others and ends the hold of the
// leader. N is 1, or 0 if Node leads already; Token is the present leader's, and what comes
// of it is observed after Rev. NotFound: it is no candidate.
type Transfer struct{ Name, Node string }

func (m *Transfer) fields(k *coder) { k.str(&m.Name); k.str(&m.Node) }

// Resize sets how many permits a semaphore has. Who says the number that it had first is
// still understood.
type Resize struct {
	Name    string
	First   uint64 // counts if the name was never used
	Permits uint64
}

func (m *Resize) fields(k *coder) { k.str(&m.Name); k.u64(&m.First); k.u64(&m.Permits) }

// Announce changes the value of a leadership that is still current. The answer's Rev is
// that of the EventLeader; StaleToken: the sender leads no more.
type Announce struct {
	Name   string
	Target uint64
	Token  Token
	Value  []byte
}

func (m *Announce) fields(k *coder) {
	k.str(&m.Name)
	k.u64(&m.Target)
	k.u64((*uint64)(&m.Token))
	k.bytes(&m.Value)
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

func (m *Guard) fields(k *coder) {
	k.u8((*uint8)(&m.Space))
	k.str(&m.Name)
	m.Hold.fields(k)
	k.u64((*uint64)(&m.Token))
}
