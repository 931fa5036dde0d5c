package machine

import "github.com/clatter-go/clatter/internal/version"

// TaskEnd says how an attempt ended.
type TaskEnd uint8

// The ends of an attempt; stored in logs.
const (
	EndDone    TaskEnd = 1
	EndRetry   TaskEnd = 2 // ready again after Delay; the attempt counts
	EndDead    TaskEnd = 3 // to the dead letters
	EndDiscard TaskEnd = 4 // done and dropped
	EndRelease TaskEnd = 5 // handed back unstarted or snoozed; the attempt does not count

	EndCheckpoint TaskEnd = 6 // no end: the attempt goes on, and the next one begins here if this one is lost

	EndLost     TaskEnd = 7 // the node that it was lent to is not heard of; it may have been started
	EndTransfer TaskEnd = 8 // EndRelease, and session To has it next if that wants a task

	EndReceived TaskEnd = 9 // no end: the worker has the claim and may start it; from version 2, see [Assigned].Confirm
)

// Finish reports ends of attempts, each under the claim it had. The answer's Body is a
// FinishAnswer: which of them changed nothing.
type Finish struct {
	Queue string
	Ends  []End
}

func (m *Finish) fields(k *coder) { k.str(&m.Queue); list(k, &m.Ends) }

// End is one entry of Finish. Under another claim than the current one it changes nothing (T1).
type End struct {
	ID         TaskID
	Claim      Token
	How        TaskEnd
	Delay      uint64 // ns of real time, for EndRetry and EndRelease
	Err        string // what is beyond 4 KiB is cut
	Result     []byte // at most 1 MiB
	Checkpoint []byte // at most 256 KiB: the next attempt begins with it, if there is one

	Node string    // that it was lent to; "" if the sender ran it
	To   SessionID // for EndTransfer

	// Reader, with EndRelease, is the [Want].Reader that cannot decode the payload. Delay then applies
	// only if the task cannot be kept from that reader. From version 2 on.
	Reader uint64

	// Progress may come with any end, from version 2 on. An EndCheckpoint with it and without a
	// Checkpoint keeps the stored one.
	Progress TaskProgress
}

func (m *End) fields(k *coder) {
	k.u64((*uint64)(&m.ID))
	k.u64((*uint64)(&m.Claim))
	k.u8((*uint8)(&m.How))
	k.u64(&m.Delay)
	k.str(&m.Err)
	k.bytes(&m.Result)
	k.bytes(&m.Checkpoint)
	k.str(&m.Node)
	k.u64((*uint64)(&m.To))
	if k.has(version.Second) {
		k.u64(&m.Reader)
		m.Progress.fields(k)
	}
}

// FinishAnswer lists the places in Ends whose claim was not current: what their handlers
// did counts for nothing, and another attempt is under way or over.
type FinishAnswer struct{ Refused []uint64 }

func (m *FinishAnswer) fields(k *coder) { u64s(k, &m.Refused) }

// Lend renews its session and says that other nodes may run tasks under its claims, for as long as
// that renewal lasts or less (protocol 5). Until then the claims are not free, whatever becomes of the
// sender: it may close the session or restart, and those nodes would not know. Conflict: the session
// is ending.
//
// It comes before any End with a Node or a To, so that a version which knows neither has stopped by
// then, and does not apply half of one (R1).
type Lend struct {
	For uint64 // ns, counted as a TTL is; it takes the place of what was said before, so 0 says that nothing is lent
}

func (m *Lend) fields(k *coder) { k.u64(&m.For) }
