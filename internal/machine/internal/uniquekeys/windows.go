package uniquekeys

import (
	"encoding/binary"
	"iter"
	"unsafe"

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

func (e end) before(o end) bool { return e.until < o.until || (e.until == o.until && e.id < o.id) }

func idKey(id command.TaskID) string {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(id))
	return string(b[:])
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

func (all *Keys) openWindow(u *Key) bool {
	name := unsafe.Slice(unsafe.StringData(u.Name), len(u.Name)) // the table never writes to it
	if !created(&all.byEnd).Add(&keytable.Record{Rank: u.Until, Key: idKey(u.ID), Value: name}) {
		return false
	}

	switch e := (end{u.Until, u.ID}); {
	case all.windowCount() == 1:
		all.first = e
		all.table.windows.Push(all)
	case e.before(all.first):
		all.first = e
		all.table.windows.Fix(all.place)
	}
	return true
}

func (all *Keys) closeWindow(u *Key) {
	all.byEnd.Seek(u.Until, idKey(u.ID)).Delete()
	switch {
	case all.windowCount() == 0:
		all.table.windows.Remove(all.place)
	case all.first == end{u.Until, u.ID}:
		until, id, _ := all.byEnd.Min()
		all.first = end{until, command.TaskID(binary.BigEndian.Uint64([]byte(id)))}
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
	return string(all.byEnd.Seek(all.first.until, idKey(all.first.id)).Record().Value), all.first.id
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
