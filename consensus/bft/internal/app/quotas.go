package app

import (
	"time"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/consensus/bft/internal/wire"
	"github.com/clatter-go/clatter/internal/command"
)

// The quotas of one member.
const (
	maxSessions = 64
	maxStorage  = 64 << 20 // bytes of keys, counters, holds and waits

	// maxHolds is below the 4096 notes at which the machine postpones ending the holds of a session.
	// A member that never confirms its notes could otherwise escape MaxHold.
	maxHolds = 4000

	// Once keys and lock delays outlive the calls that make them, so they are limited by the minute.
	maxRecent      = 10_000
	maxRecentBytes = 4 << 20
	stepsAMinute   = uint64(time.Minute / wire.Step)

	maxOldValues = 1 << 20 // bytes that one transaction returns
	maxIDBlock   = 1000

	recordSize   = 256      // charged for each record beside its bytes
	maxAnnounced = 64 << 10 // charged for each candidacy, because its value can grow to this
)

// bounds cap the machine's tables for all members together. No single member's quotas reach them.
var bounds = command.Bounds{
	Sessions: 1000 * maxSessions, Outstanding: 4096, Answers: 1 << 20, AllAnswers: 4 << 30,
	Waiters: 40_000, Edges: 10_000, Idle: 10_000, Requests: 4_000_000, RequestBytes: 1 << 30,
	Events: 10_000, EventBytes: 16 << 20,
	Keys: 4_000_000, KeyBytes: 1 << 30, Dirs: 4_000_000, Counters: 4_000_000, Blocks: 4_000_000,
	OnceKeys: 200_000, OnceBytes: 128 << 20, Slice: 1000,
}

// account is a member with what it uses. A former member has only its name, and no permissions.
type account struct {
	bft.Member
	streams  map[wire.ClientID]*stream
	minBirth uint64 // of a stream that is not in streams
	recent   recent

	// These are sums over App.sessions and App.ledger.
	sessions, holds int
	storage         uint64
}

func (acct *account) fits(size uint64) bool { return acct.storage+size <= maxStorage }

func overQuota(limit uint64, what string) wire.Answer {
	return wire.Answer{Result: command.Result{Code: command.Full, N: limit, Body: []byte(what)}}
}

func outOfStorage() wire.Answer {
	return overQuota(maxStorage, "bytes of keys, counters, holds and waits of one member")
}

func tooManyRecent() wire.Answer {
	return overQuota(maxRecent, "once keys and lock delays, of 4 MiB together, of one member in a minute")
}

// recent counts the once keys and lock delays of one minute of cluster time.
type recent struct{ minute, count, bytes uint64 }

func (r *recent) fits(step uint64) bool {
	return r.minute != step/stepsAMinute || (r.count < maxRecent && r.bytes < maxRecentBytes)
}

func (r *recent) add(step, bytes uint64) {
	if r.minute != step/stepsAMinute {
		*r = recent{minute: step / stepsAMinute}
	}
	r.count++
	r.bytes += bytes
}

// session is an open session of the machine.
type session struct {
	owner     *account
	client    wire.ClientID // that gets its events
	ttl       uint64        // ns
	sequences numbers       // that its commands have used
	holds     map[uint64]hold
}

// hold is a hold or a wait, from its Acquire until its owner has released or cancelled it.
type hold struct {
	space command.Space
	name  string
	size  uint64
}

// add reports whether the hold is new.
func (s *session) add(seq uint64, h hold) bool {
	if _, charged := s.holds[seq]; charged {
		return false
	}
	s.holds[seq] = h
	s.owner.holds++
	s.owner.storage += h.size
	return true
}

func (s *session) remove(seq uint64) {
	s.owner.holds--
	s.owner.storage -= s.holds[seq].size
	delete(s.holds, seq)
}

func (a *App) ended(id command.SessionID) {
	s := a.sessions[id]
	for seq := range s.holds {
		s.remove(seq)
	}
	s.owner.sessions--
	delete(a.sessions, id)
}

// table is a kind of record that outlives sessions.
type table int

const (
	keys table = iota
	directories
	counters
	idBlocks
	tables
)

// ledger says who pays for each record: the last writer of a key, and the creator of the others.
type ledger [tables]map[string]charge

type charge struct {
	payer *account
	size  uint64
}

func newLedger() (l ledger) {
	for t := range l {
		l[t] = map[string]charge{}
	}
	return l
}

func sizeOf(name string, value []byte) uint64 { return uint64(recordSize + len(name) + len(value)) }

func (l *ledger) set(t table, name string, c charge) {
	if old, ok := l[t][name]; ok {
		old.payer.storage -= old.size
	}
	l[t][name] = c
	c.payer.storage += c.size
}

func (l *ledger) drop(t table, name string) {
	if old, ok := l[t][name]; ok {
		old.payer.storage -= old.size
		delete(l[t], name)
	}
}

func (l *ledger) affords(t table, name string, acct *account) bool {
	return l[t][name].payer != nil || acct.fits(sizeOf(name, nil))
}

// claim charges for a record unless somebody pays for it already.
func (l *ledger) claim(t table, name string, acct *account) {
	if l[t][name].payer == nil {
		l.set(t, name, charge{acct, sizeOf(name, nil)})
	}
}

// follow keeps the charges for keys in step with the machine's events.
func (l *ledger) follow(e *command.Event, payer *account) {
	switch e.Kind {
	case command.EventDelete:
		l.drop(keys, e.Name)
	case command.EventPut:
		var change command.Change
		if payer != nil && command.Decode(e.Body, &change) == nil {
			l.set(keys, e.Name, charge{payer, sizeOf(e.Name, change.Entry.Value)})
		}
	}
}

// measure returns at most how much more acct would pay after a transaction, about how many bytes of
// old values it returns, and whether it has a TTL.
func (l *ledger) measure(acct *account, txn *command.Txn) (more int64, old uint64, timed bool) {
	const digits = 20 // that KeyAppend adds
	refunded := map[string]bool{}
	for i := range txn.Ops {
		op := &txn.Ops[i]
		timed = timed || op.TTL != 0
		if op.Kind != command.KeyDelete {
			more += int64(sizeOf(op.Key, op.Value))
		}
		if op.Kind == command.KeyAppend {
			more += digits
			if l[directories][op.Key].payer == nil {
				more += int64(sizeOf(op.Key, nil))
			}
			continue
		}
		was := l[keys][op.Key]
		if op.WantOld {
			old += was.size
		}
		if was.payer == acct && !refunded[op.Key] {
			refunded[op.Key] = true
			more -= int64(was.size)
		}
	}
	return more, old, timed
}
