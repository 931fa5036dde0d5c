package fencetable

import (
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

// Delete only marks a fence. Tokens of different locks cannot be compared, so no floor can stand in
// for its highest token: it goes on refusing smaller ones until a new fence needs its capacity.
func (t *Table) Delete(name string) command.Result {
	switch f := t.byName[name]; {
	case f == nil || f.deleted != nil:
	case len(f.line) > 0:
		return command.Result{Code: command.Locked}
	default:
		t.markDeleted(f)
	}
	return command.Result{}
}

func inDeleted(f *fence) *table.Links[fence] { return f.deleted }

func (t *Table) markDeleted(f *fence) {
	t.saved.BeforeWrite(f.name)
	if last := t.deleted.Last; last != nil {
		t.saved.BeforeWrite(last.name)
	}
	f.deleted = &table.Links[fence]{}
	t.deleted.Push(f, inDeleted)
	t.nDeleted++
}

// unmark takes a fence off the list of deleted ones, if it is on it.
func (t *Table) unmark(f *fence) {
	if f.deleted != nil {
		t.saved.BeforeWrite(f.name)
		if prev := f.deleted.Prev; prev != nil {
			t.saved.BeforeWrite(prev.name)
		}
		t.deleted.Remove(f, inDeleted)
		f.deleted = nil
		t.nDeleted--
	}
}

// live counts the fences that are not deleted.
func (t *Table) live() uint64 { return uint64(len(t.byName)) - t.nDeleted }

// evict drops the fences that were deleted first until one more fence fits.
func (t *Table) evict() {
	for f := t.deleted.First; f != nil && uint64(len(t.byName)) >= t.limit.Fences; f = t.deleted.First {
		t.unmark(f)
		delete(t.byName, f.name)
		t.nameBytes -= uint64(len(f.name))
	}
}

func (t *Table) deletedNames() []string {
	names := slices.Grow([]string(nil), int(t.nDeleted))
	for f := t.deleted.First; f != nil; f = f.deleted.Next {
		names = append(names, f.name)
	}
	return names
}

// writeDeleted writes the list of deleted fences. It follows the fences themselves.
func (t *Table) writeDeleted(k *codec.Coder, im *table.MapImage) {
	k.Count(int(t.nDeleted))
	first := t.deleted.First
	k.Defer(func(k *codec.Coder) {
		for f := first; f != nil && k.Yield(); {
			k.String(&f.name)
			next, _ := im.Link(k, codec.RecordID{Name: f.name})
			f, _ = next.(*fence)
		}
	})
}

func (t *Table) readDeleted(k *codec.Coder) {
	var names []string
	codec.Strings(k, &names)
	for _, name := range names {
		f := t.byName[name]
		if f == nil || f.deleted != nil || len(f.line) > 0 {
			k.Fail("deleted fence")
			return
		}
		t.markDeleted(f)
	}
}
