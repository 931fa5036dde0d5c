package locktable

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// RecallSizes repeats a backup's Resize for semaphores that were already used here, as by programs that
// start before the restore. A size that was set here, or that the backup does not know, stays.
func (l *Table) RecallSizes(a *table.Step, old *Table) {
	if !l.keepsSizes() {
		return
	}
	for k := range old.of(command.SpaceSemaphore).from("") {
		mine := l.lookup(k.space, k.name)
		if !k.resized() || mine == nil || mine.use != nil && mine.use.first != 0 {
			continue
		}
		if mine.permits == k.permits || k.use.had(uint64(mine.permits)) {
			u := l.used(l.inUse(k.space, k.name))
			u.first, u.former = k.use.first, k.use.former
			l.setPermits(a, mine, uint64(k.permits))
		}
	}
}

// Recall takes over the idle names that only the backup knows, with their last tokens (L2).
func (l *Table) Recall(old *Table) {
	for i := range old.names {
		mine, theirs := &l.names[i], &old.names[i]
		mine.floor = max(mine.floor, theirs.floor)
		for k := theirs.idle.First; k != nil; k = k.use.idle.Next {
			if mine.get(k.name) == nil {
				l.rest(l.adopt(k))
			}
		}
	}
}

// adopt makes the record of a name from that of a backup. The caller must rest it or use it.
func (l *Table) adopt(k *lock) *lock {
	one := l.named(k.space, k.name)
	one.last, one.permits = k.last, k.permits
	l.used(one).first = k.use.first
	one.use.former = k.use.former
	return one
}

// HighestToken returns the highest token that any name has had. It visits every name.
func (l *Table) HighestToken() (highest command.Token) {
	for i := range l.names {
		highest = max(highest, l.names[i].floor)
		for k := range l.names[i].from("") {
			highest = max(highest, k.last)
		}
	}
	return highest
}
