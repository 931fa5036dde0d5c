package machine

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// From version 2 on, one entry does a limited amount of the work that no command bounds: timers,
// the cleanup after a session, assignments and evictions. What is left stays in the state as a
// backlog, and [Machine.NextDue] is in the past until later entries have done it (protocol 37).
//
// Only an entry with a Tick or an Expire does a full slice of a backlog. The leader has one of those
// in flight at a time, so a command waits for one slice however many entries are before it.
//
// The limits count records, never time, and every count must be the same on a replica that started
// from a snapshot (R1).

// work is a kind of work with a limit of its own, so that a backlog of one kind delays no other.
type work uint8

const (
	workLockTimers work = iota
	workKeyTimers
	workAlarms
	workWindows
	workQueues // that wait for their next start
	workBuckets
	workEnding   // sessions that end
	workCleanup  // sessions that have ended
	workRestart  // sessions of a process that is gone
	workHandover // holds of resumed sessions
	workAssign
	workFollow // tasks whose predecessor has ended
	workEvict
	works
)

// minorShare divides Bounds.Slice for an entry that finds a backlog and has no Tick or Expire.
const minorShare = 32

// assignShare is how many assignments count as one record. They are cheap, and the normal work of a queue.
const assignShare = 4

// budget is the work of one entry. The zero value has no limit.
type budget struct {
	allowed int // of each kind
	spent   [works]int
	refused bool // something was left for later, since runDue last looked
	behind  bool // likewise since the entry began
}

// budgetFor returns the budget of an entry that is about to be applied.
func (m *Machine) budgetFor(cmds [][]byte) budget {
	if m.version < version.Second {
		return budget{}
	}
	full := budget{allowed: m.limit.BatchSize()}
	if due, some := m.NextDue(); !some || due > m.clock {
		return full
	}
	for _, raw := range cmds {
		if op, ok := command.OpOf(raw); ok && (op == command.OpTick || op == command.OpExpire) {
			return full
		}
	}
	return budget{allowed: full.allowed/minorShare + 1}
}

// spend counts one record, or reports that it must be left for a later entry.
func (b *budget) spend(w work) bool {
	allowed := b.allowed
	if w == workAssign {
		allowed *= assignShare
	}
	if allowed != 0 && b.spent[w] >= allowed {
		b.refused, b.behind = true, true
		return false
	}
	b.spent[w]++
	return true
}

// produced grows with every change of a key, and with every task that is submitted or finished.
func (m *Machine) produced() uint64 { return uint64(m.rev)&(1<<command.CounterBits-1) + m.ids }

// catchUp does as much more of a backlog as the commands of the entry may have added to it. Otherwise
// writers could outrun the cleanup for ever.
func (m *Machine) catchUp(a *apply, before uint64) {
	if !a.behind {
		return
	}
	const most = 64 // slices; a restore also moves the revision
	now := m.produced()
	a.allowed += int(min(now-min(now, before)+uint64(len(a.out.Answers)), most*uint64(m.limit.BatchSize())))
	m.runDue(a, a.clock)
}
