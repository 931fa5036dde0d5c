package tasktable

import "github.com/clatter-go/clatter/internal/machine/internal/taskstore"

// The last payload of a debounce key runs last. From version 4 on, a debounced submit therefore marks
// the earlier tasks of its key that are running or dead. Those are neither retried nor redriven.

// formerKey returns the unique key that a task has lost, unless a debounced submit has superseded it.
func (x *task) formerKey() string {
	if x.more == nil || x.more.memo == nil || x.more.memo.unique == nil || x.more.memo.superseded {
		return ""
	}
	return x.more.memo.unique.Name
}

// addFormerHolder indexes a task that has just got a memo of its key.
func (x *task) addFormerHolder() {
	q, key := x.queue, x.formerKey()
	if key == "" {
		return
	}
	holders := q.uniques.FormerHolders(key)
	x.store().Push(&holders, taskstore.AmongHolders, &x.Node)
	q.uniques.SetFormerHolders(key, holders)
}

// dropMemo removes the memo of a task, if it has one.
func (x *task) dropMemo() {
	if q, key := x.queue, x.formerKey(); key != "" {
		holders := q.uniques.FormerHolders(key)
		x.store().Unlink(&holders, taskstore.AmongHolders, &x.Node)
		q.uniques.SetFormerHolders(key, holders)
	}
	x.more.memo = nil
}

// supersede marks the tasks that have had a key.
func (t *Table) supersede(q *queue, key string) {
	if !t.fourth() {
		return
	}
	for holders := q.uniques.FormerHolders(key); holders.First != 0; {
		x := t.unpacked(holders.First)
		x.changing()
		x.store().Unlink(&holders, taskstore.AmongHolders, &x.Node)
		x.more.memo.superseded = true
	}
	q.uniques.SetFormerHolders(key, taskstore.List{})
}

// outdated reports whether a debounced submit has superseded a task.
func (x *task) outdated() bool { return x.more.memo != nil && x.more.memo.superseded }
