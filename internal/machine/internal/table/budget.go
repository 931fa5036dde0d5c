package table

// Work is a kind of work with a limit of its own, so that a backlog of one kind delays no other.
type Work uint8

// The kinds of work.
const (
	WorkLockTimers Work = iota
	WorkKeyTimers
	WorkAlarms
	WorkWindows
	WorkQueues   // that wait for their next start
	WorkFairKeys // whose rate or pause has ended
	WorkBuckets
	WorkEnding   // sessions that end
	WorkCleanup  // sessions that have ended
	WorkRestart  // sessions of a process that is gone
	WorkHandover // holds of resumed sessions
	WorkAssign
	WorkFollow // tasks whose predecessor has ended
	WorkEvict
	WorkOnceKeys
	works
)

// assignShare is how many assignments count as one record. They are cheap, and the normal work of a queue.
const assignShare = 4

// Budget is the work of one entry. The zero value has no limit. The rules are in the machine's backlog.go.
type Budget struct {
	Allowed int // of each kind
	Spent   [works]int
	Refused bool // something was left for later, since the machine last cleared this
	Behind  bool // likewise since the entry began
}

// Spend counts one record, or reports that it must be left for a later entry.
func (b *Budget) Spend(w Work) bool {
	allowed := b.Allowed
	if w == WorkAssign {
		allowed *= assignShare
	}
	if allowed != 0 && b.Spent[w] >= allowed {
		b.Refused, b.Behind = true, true
		return false
	}
	b.Spent[w]++
	return true
}
