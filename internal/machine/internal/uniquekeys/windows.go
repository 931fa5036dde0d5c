package uniquekeys

import (
	"encoding/binary"
	"iter"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/keytable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Keys.byEnd has the keys with a window: the rank is its end, the key is the ID of the task, and the value is the name.
// Each queue has an index of its own, so that deleting a queue drops all of them in one step.

// end orders windows.
type end struct {
	until uint64
	id    command.TaskID
}

func idKey(id command.TaskID) string {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(id))
	return string(b[:])
}

// Less orders queues by their first windows.
func (all *Keys) Less(o *Keys) bool {
	return all.first.until < o.first.until || (all.first.until == o.first.until && all.first.id < o.first.id)
}

// SetIndex is for [table.Heap].
func (all *Keys) SetIndex(i int) { all.place = i }

func (all *Keys) windowCount() int {
	if all.byEnd == nil {
		return 0
	}
	return all.byEnd.Len()
}

func (all *Keys) openWindow(u *Key) bool {
	if !created(&all.byEnd).Add(&keytable.Record{Rank: u.Until, Key: idKey(u.ID), Value: []byte(u.Name)}) {
		return false
	}

	all.noteFirst()
	if all.windowCount() == 1 {
		all.table.windows.Push(all)
	} else {
		all.table.windows.Fix(all.place)
	}
	return true
}

func (all *Keys) closeWindow(u *Key) {
	all.byEnd.Seek(u.Until, idKey(u.ID)).Delete()
	if all.windowCount() == 0 {
		all.table.windows.Remove(all.place)
		return
	}

	all.noteFirst()
	all.table.windows.Fix(all.place)
}

func (all *Keys) noteFirst() {
	until, id, _ := all.byEnd.Min()
	all.first = end{until, command.TaskID(binary.BigEndian.Uint64([]byte(id)))}
}

// NextEnd returns the queue whose window ends first, or nil, and the real time of that end.
func (t *Table) NextEnd() (queue *Keys, until uint64) {
	if len(t.windows) == 0 {
		return nil, 0
	}
	return t.windows[0], t.windows[0].first.until
}

// FirstToEnd returns the key whose window ends first. There must be one.
func (all *Keys) FirstToEnd() Key {
	u, _ := all.Get(string(all.byEnd.Seek(all.first.until, idKey(all.first.id)).Record().Value))
	return u
}

// MoveWindow changes the end of the window of a key that was just read.
func (all *Keys) MoveWindow(u Key, until uint64, corrected table.Corrected) {
	all.closeWindow(&u)
	u.Until, u.Corrected = until, corrected
	all.byName.Seek(0, u.Name).Set(new(u.record()))
	all.openWindow(&u)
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
			if u, _ := all.Get(string(r.Value)); u.outlives && !yield(u) {
				return
			}
		}
	}
}
