package machine

// EndSession marks a session as ending, which is not its sender's: from then on nothing
// extends it, and the answers to its renewals say so. What it holds is free when its
// owner closes it, or when the cluster clock passes its deadline as it stands now,
// because until then the owner may believe. NotFound: there is no such session.
type EndSession struct {
	Session SessionID
	Reason  string // for its owner; 1 to 256 bytes
}

func (m *EndSession) fields(k *coder) { k.u64((*uint64)(&m.Session)); k.str(&m.Reason) }

// Suspend says that nobody believes in the sender's session any more, and that another
// process will resume it. What it holds stays its own for a TTL from now on; its waits end.
type Suspend struct{}

func (m *Suspend) fields(*coder) {}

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

func (m *Resume) fields(k *coder) {
	k.u64((*uint64)(&m.Session))
	k.bytes(&m.Proof)
	k.bytes(&m.Seal)
	k.str(&m.Node)
	k.u64(&m.Boot)
	k.u64(&m.Nonce)
	k.u64(&m.Origin)
	k.u64(&m.Process)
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

func (m *SessionInfo) fields(k *coder) {
	k.u64((*uint64)(&m.ID))
	k.str(&m.Node)
	k.u64(&m.TTL)
	k.u64(&m.Left)
	k.u64(&m.Holds)
	k.u64(&m.Waits)
	k.i64(&m.Since)
	k.u64(&m.Boot)
	k.flag(&m.Suspended)
	k.str(&m.Ended)
}

// SessionList is a page of the open sessions, by id.
type SessionList struct {
	Sessions []SessionInfo
	More     bool
}

func (m *SessionList) fields(k *coder) { list(k, &m.Sessions); k.flag(&m.More) }
