package command

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/version"
)

// Bounds are what the tables of the machine hold at most, so that no caller, by mistake or
// by malice, can fill the memory of every node. Beyond one a command is answered Full and
// changes nothing; commands that only end something are let through at any time, because a
// full table could not be emptied otherwise. Others may have [Headroom].
//
// They are part of the state and changed by this command alone. A node that took them from a
// configuration of its own would forget or refuse where another does not, and the two would
// have different states from one log.
//
// As a command a 0 leaves a bound as it is. A lower one turns away what comes next; what is
// there already stays, but for idle names and history, which are forgotten at once. The
// answer's Body is the Bounds that hold from now on.
//
// Each field has a row in bounds_names.go, which gives it its public name.
type Bounds struct {
	Sessions    uint64 // open at one time
	Outstanding uint64 // answers kept for a session that has not acknowledged them
	Answers     uint64 // bytes of those answers, of one session
	Waiters     uint64 // of one lock or election
	Edges       uint64 // looked at in one search for a deadlock; beyond it the wait is let in
	Idle        uint64 // names of locks, and as many of elections, that are not in use and keep their tokens
	Events      uint64 // of history
	EventBytes  uint64
	Pending     uint64 // bytes of the unfinished tasks of a queue: payloads and checkpoints
	Finished    uint64 // finished tasks kept by a queue, however long they should be
	Kept        uint64 // bytes of those
	OnceKeys    uint64 // results of calls with a OnceKey
	OnceBytes   uint64 // of those results

	// AllAnswers bounds the bytes of the answers kept for all sessions, and some for each answer.
	// What ends something may take more, see sessions.crammed in package machine.
	AllAnswers uint64

	Keys         uint64
	KeyBytes     uint64 // of keys and values, and keyRoom for each key and each directory
	Dirs         uint64 // directories of keys that have a last number
	Counters     uint64 // that are not 0
	Blocks       uint64 // names from which ids were reserved
	Requests     uint64 // holds, waits and lock delays of all names
	RequestBytes uint64 // of their labels, values and lineages
	Ledger       uint64 // as Pending, of all queues together, and taskRoom for each task
	Queues       uint64
	Uniques      uint64 // unique keys that are taken, of all queues
	Workers      uint64 // sessions that want or have tasks, counted at each queue
	Blames       uint64 // losses of workers that may still turn out to have been none; the oldest are forgotten
	Crons        uint64 // schedules of all queues
	Fences       uint64 // resources that have had a token and are not deleted
	Runs         uint64 // at fences, and waits for one
	Backup       uint64 // bytes of one that is brought in

	// Claimed is the weight of a worker's claims from which on it is given no more: its node is sent all
	// of them, and has them in memory.
	Claimed uint64

	Limiters uint64 // names of limiters
	Buckets  uint64 // their keys of which something was taken that has not come back, and leases of such

	// From version 2 on. These evict the oldest finished tasks and refuse nothing; see resultPool in package tasktable.
	Dead    uint64 // dead letters kept by a queue, which do not count against Finished and Kept
	AllKept uint64 // bytes of the finished tasks of all queues but the dead, and taskRoom for each
	AllDead uint64 // likewise of the dead letters

	// From version 2 on.
	Memory uint64 // bytes of all tables together; see machine/memory.go
	Slice  uint64 // records of each kind that one entry expires or cleans up; see machine/backlog.go

	// OnceSeconds is how long the results of programs' once keys are kept, from version.WholeOnceWindow on.
	// OnceKeys and OnceBytes then apply only to automatic request IDs.
	OnceSeconds uint64

	// ErasureSeconds is how long deleted bytes may stay in a running replica's files, from version.Erasure on.
	ErasureSeconds uint64
}

func (b *Bounds) Fields(k *codec.Coder) {
	all := b.all()
	switch {
	case !k.Has(version.Second):
		all = all[:firstBounds]
	case !k.Has(version.WholeOnceWindow), !k.Reading && b.OnceSeconds == 0 && b.ErasureSeconds == 0: // other commands keep their bytes
		all = all[:secondBounds]
	}
	for _, v := range all {
		k.Uint64(v)
	}
}

// all is the bounds in the order of the message, which only grows at its end.
func (b *Bounds) all() []*uint64 {
	return []*uint64{
		&b.Sessions, &b.Outstanding, &b.Answers, &b.Waiters, &b.Edges, &b.Idle, &b.Events, &b.EventBytes,
		&b.Pending, &b.Finished, &b.Kept, &b.OnceKeys, &b.OnceBytes,
		&b.AllAnswers, &b.Keys, &b.KeyBytes, &b.Dirs, &b.Counters, &b.Blocks, &b.Requests, &b.RequestBytes,
		&b.Ledger, &b.Queues, &b.Uniques, &b.Workers, &b.Blames, &b.Crons,
		&b.Fences, &b.Runs, &b.Backup, &b.Claimed, &b.Limiters, &b.Buckets,
		&b.Dead, &b.AllKept, &b.AllDead, &b.Memory, &b.Slice,
		&b.OnceSeconds, &b.ErasureSeconds,
	}
}

// Merge takes over what c names.
func (b *Bounds) Merge(c *Bounds) {
	named := c.all()
	for i, at := range b.all() {
		if *named[i] != 0 {
			*at = *named[i]
		}
	}
}

// SnapshotFields codes the bounds of a snapshot. One that is older than a bound leaves it at its
// default, because a bound of 0 would refuse everything. Encoding must not write to b: it runs
// beside other readers of the state.
func (b *Bounds) SnapshotFields(k *codec.Coder) {
	c := *b
	if c.Fields(k); k.Reading {
		b.Merge(&c)
	}
}

// BatchSize returns Bounds.Slice as a count.
func (b *Bounds) BatchSize() int { return int(min(b.Slice, 1<<24)) }

// HistoryMemory is the share of Memory for the history.
func (b *Bounds) HistoryMemory() uint64 { return b.Memory / 16 }

// ResultMemory is the share of Memory for finished tasks.
func (b *Bounds) ResultMemory() uint64 { return b.Memory / 8 }

// OnceMemory is how many bytes the results of once keys may take.
func (b *Bounds) OnceMemory() uint64 { return min(b.OnceBytes, b.Memory/16) }

// How many bounds the cluster versions 1 and 2 have.
const (
	firstBounds  = 33
	secondBounds = 38
)

// MostOnceSeconds is the default of Bounds.OnceSeconds, and its highest value.
const MostOnceSeconds = 3600

// The default and the range of Bounds.ErasureSeconds.
const (
	DefaultErasureSeconds = 2 * 24 * 3600
	LeastErasureSeconds   = 10
	MostErasureSeconds    = 100 * 365 * 24 * 3600
)

// LeastMemory is the lowest Bounds.Memory that nodes set.
const LeastMemory = 64 << 20

// DeriveMemory sets Bounds.Memory to what a voter has derived from its own memory. The answer is Conflict if the
// present value was set by Bounds.
type DeriveMemory struct{ Bytes uint64 }

// Fields implements Message.
func (m *DeriveMemory) Fields(k *codec.Coder) { k.Uint64(&m.Bytes) }
