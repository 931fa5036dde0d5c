package uniquekeys

import (
	"encoding/binary"
	"iter"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/keytable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Keys.byEnd has the keys with a window: the rank is its end, and the key is the ID of the task and the name.
// Each queue has an index of its own, so that deleting a queue drops all of them in one step.

// end orders windows.
type end struct {
	until uint64
	id    command.TaskID
}

func (e end) before(o end) bool { return e.until < o.until || (e.until == o.until && e.id < o.id) }

const idBytes = 8

func (u *Key) endKey() string {
	var id [idBytes]byte
	binary.BigEndian.PutUint64(id[:], uint64(u.ID))
	return string(id[:]) + u.Name
}

// Less orders queues by their first windows.
func (all *Keys) Less(o *Keys) bool { return all.first.before(o.first) }

// SetIndex is for [table.Heap].
func (all *Keys) SetIndex(i int) { all.place = i }

func (all *Keys) windowCount() int {
	if all.byEnd == nil {
		return 0
	}
	return all.byEnd.Len()
}

// openWindow also makes u.Name a part of the index's key, so that a long name is in memory only once.
func (all *Keys) openWindow(u *Key) {
	key := u.endKey()
	u.Name = key[idBytes:]
	created(&all.byEnd).Add(&keytable.Record{Rank: u.Until, Key: key})

	switch e := (end{u.Until, u.ID}); {
	case all.windowCount() == 1:
		all.first = e
		all.table.windows.Push(all)
	case e.before(all.first):
		all.first = e
		all.table.windows.Fix(all.place)
	}
}

func (all *Keys) closeWindow(u *Key) {
	all.byEnd.Seek(u.Until, u.endKey()).Delete()
	switch {
	case all.windowCount() == 0:
		all.table.windows.Remove(all.place)
	case all.first == end{u.Until, u.ID}:
		until, key, _ := all.byEnd.Min()
		all.first = end{until, command.TaskID(binary.BigEndian.Uint64([]byte(key[:idBytes])))}
		all.table.windows.Fix(all.place)
	}
}

// NextEnd returns the queue whose window ends first, or nil, and the real time of that end.
func (t *Table) NextEnd() (queue *Keys, until uint64) {
	if len(t.windows) == 0 {
		return nil, 0
	}
	return t.windows[0], t.windows[0].first.until
}

// FirstToEnd returns the name of the key whose window ends first, which must exist, and its task.
func (all *Keys) FirstToEnd() (name string, task command.TaskID) {
	_, key, _ := all.byEnd.Min()
	return key[idBytes:], all.first.id
}

// MoveWindow changes the end of the window of a key that was just read.
func (all *Keys) MoveWindow(u Key, until uint64, corrected table.Corrected) {
	all.closeWindow(&u)
	u.Until, u.Corrected = until, corrected
	all.openWindow(&u)
	all.byName.Seek(0, u.Name).Set(new(u.record()))
}

// SampleOutliving yields some of the keys whose tasks have finished. It visits about most keys in all queues together,
// and one more in each.
func (all *Keys) SampleOutliving(most uint64) iter.Seq[Key] {
	return func(yield func(Key) bool) {
		n := uint64(all.windowCount())
		if n == 0 {
			return
		}

		samples := n*most/all.table.count + 1
		for r := range all.byEnd.Sample(int((n + samples - 1) / samples)) {
			if u, _ := all.Get(r.Key[idBytes:]); u.outlives && !yield(u) {
				return
			}
		}
	}
}
