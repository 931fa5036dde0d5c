// Package uniquekeys keeps the unique keys that tasks have taken, their windows, and the tasks that have had a key.
// Package tasktable decides when a key is taken and freed.
//
// The keys lie in key tables and refer to tasks by ID, so a backlog with keys adds little to a garbage collection.
// Reads may run concurrently; a write needs exclusive access.
package uniquekeys

import (
	"iter"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/keytable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// keyMemory is what the estimate of memory charges for a key beside its bytes.
const keyMemory = 128

// Memory estimates the heap of a key that is taken.
func Memory(name string) int64 { return keyMemory + int64(len(name)) }

// Key is taken until a time, or without one until its task ends. The Name of a key that was read from [Keys] must be
// cloned to be stored.
type Key struct {
	Name      string
	ID        command.TaskID
	Until     uint64 // real time; 0 if it has no window
	Corrected table.Corrected

	outlives bool // its task has finished; not stored
}

// Fields codes it for a snapshot.
func (u *Key) Fields(k *codec.Coder) {
	k.String(&u.Name)
	k.Uint64((*uint64)(&u.ID))
	k.RealTime(&u.Until)
	if k.Has(version.Second) {
		u.Corrected.Fields(k)
	}
}

// Held is what a task keeps of the key that it holds.
type Held struct {
	Name      string
	HasWindow bool
}

// Held shares the name of the key.
func (u *Key) Held() Held { return Held{u.Name, u.Until != 0} }

// Detached is Held for a key that was read from [Keys]. It keeps no page of them in memory.
func (u *Key) Detached() Held { return Held{keytable.Detach(u.Name), u.Until != 0} }

// outlivesBit shares a number with Corrected. A flag of the record would change its layout, and so move it.
const outlivesBit = 1 << 32

func (u *Key) record() keytable.Record {
	r := keytable.Record{Key: u.Name, Rev: command.Rev(u.ID), Created: command.Rev(u.Corrected), Due: u.Until}
	if u.outlives {
		r.Created |= outlivesBit
	}
	return r
}

func keyOf(r *keytable.Record) Key {
	return Key{
		Name: r.Key, ID: command.TaskID(r.Rev), Until: r.Due,
		Corrected: table.Corrected(r.Created &^ outlivesBit), outlives: r.Created&outlivesBit != 0,
	}
}

// Table has what concerns the keys of all queues. The zero value is empty.
type Table struct {
	count   uint64
	windows table.Heap[*Keys] // of the queues that have any
}

// Len returns the number of keys that are taken.
func (t *Table) Len() uint64 { return t.count }

// Keys is the unique keys of one queue. The zero value can be read, and has none.
type Keys struct {
	Queue uint64 // the number by which the caller knows it

	table *Table
	// Each of these is nil until it is needed.
	byName  *keytable.Table
	byEnd   *keytable.Table // see windows.go
	holders *keytable.Table // see holders.go

	first     end // unless byEnd is empty
	place     int // in Table.windows, likewise
	outliving int64
}

// NewKeys returns the keys of a queue. They must not be copied once one is taken.
func (t *Table) NewKeys(queue uint64) Keys { return Keys{Queue: queue, table: t} }

func created(t **keytable.Table) *keytable.Table {
	if *t == nil {
		*t = keytable.New()
	}
	return *t
}

// Len returns the number of keys that are taken.
func (all *Keys) Len() uint64 {
	if all.byName == nil {
		return 0
	}
	return uint64(all.byName.Len())
}

// Get returns a key, and whether it is taken.
func (all *Keys) Get(name string) (Key, bool) {
	if name == "" || all.byName == nil {
		return Key{}, false
	}

	c := all.byName.Seek(0, name)
	r := c.Record()
	return keyOf(&r), c.Found
}

// Has reports whether a key is taken.
func (all *Keys) Has(name string) bool {
	return name != "" && all.byName != nil && all.byName.Seek(0, name).Found
}

// All yields the keys by name. They must not change meanwhile.
func (all *Keys) All() iter.Seq[Key] {
	return func(yield func(Key) bool) {
		if all.byName == nil {
			return
		}
		for r := range all.byName.From(0, "") {
			if !yield(keyOf(r)) {
				return
			}
		}
	}
}

// Take adds a key that is not taken, and returns what its task keeps of it.
func (all *Keys) Take(u Key) Held {
	if u.Until != 0 {
		all.openWindow(&u)
	}
	created(&all.byName).Add(new(u.record()))
	all.table.count++
	return u.Held()
}

// Free removes a key that is taken, and returns it.
func (all *Keys) Free(name string) Key {
	c := all.byName.Seek(0, name)
	r := c.Record()
	c.Delete()
	all.table.count--

	u := keyOf(&r)
	if u.outlives {
		u.outlives = false
		all.outliving -= Memory(name)
	}
	if u.Until != 0 {
		all.closeWindow(&u)
	}
	return u
}

// Drop removes the keys of a queue that is deleted from the table, in one step.
func (all *Keys) Drop() {
	if all.windowCount() > 0 {
		all.table.windows.Remove(all.place)
	}
	all.table.count -= all.Len()
}

// MarkOutliving notes that the task of a key has finished. It is idempotent.
func (all *Keys) MarkOutliving(name string) {
	c := all.byName.Seek(0, name)
	r := c.Record()
	if u := keyOf(&r); !u.outlives {
		u.outlives = true
		c.Set(new(u.record()))
		all.outliving += Memory(name)
	}
}

// Outliving returns the memory of the keys whose tasks have finished.
func (all *Keys) Outliving() int64 { return all.outliving }

// Write writes the keys for a snapshot.
func (all *Keys) Write(k *codec.Coder) {
	if k.Count(int(all.Len())) == 0 {
		return
	}

	frozen := Keys{byName: all.byName}
	if k.View != nil {
		frozen.byName = all.byName.Freeze()
	}
	k.Defer(func(k *codec.Coder) {
		for u := range frozen.All() {
			if !k.Yield() {
				return
			}
			u.Fields(k)
		}
	})
}
