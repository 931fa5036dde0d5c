package machine

import (
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

func (m *Machine) deleteRecord(c *command.Delete) command.Result {
	switch c.Kind {
	case command.RecordCounter:
		m.counters.delete(c.Name)
		m.voidResults(counterSubject, c.Name)
	case command.RecordDirectory:
		m.keys.deleteDirectory(c.Name)
	case command.RecordLimiter:
		m.limits.Delete(c.Name)
		m.voidResults(limiterSubject, c.Name)
	case command.RecordFence:
		return m.fences.delete(c.Name)
	default:
		return table.Invalid("delete: unknown kind of record")
	}
	return command.Result{}
}

// deleteQueue deletes a queue, or the next part of a large one, and voids the once keys of its submits.
func (m *Machine) deleteQueue(a *apply, s *session, in *codec.Coder) command.Result {
	var c command.DeleteQueue
	again := *in
	c.Fields(&again)
	r := m.tasks.Execute(&a.Step, &s.Session, command.OpDeleteQueue, in)
	if r.Code == command.OK {
		m.voidResults(queueSubject, c.Queue)
	}
	return r
}

// delete raises the floor, so that the name gives no id twice if it is used again.
func (t *counters) delete(name string) {
	t.floor = max(t.floor, t.blocks[name])
	t.savedBlocks.BeforeWrite(name)
	t.savedValues.BeforeWrite(name)
	t.store(t.blocks, name, 0)
	t.store(t.values, name, 0)
}

// deleteDirectory raises the floor, so that the directory gives no number twice if it is used again.
func (t *keys) deleteDirectory(dir string) {
	if last := t.appended[dir]; last != 0 {
		t.floor = max(t.floor, last)
		t.bytes -= dirSize(dir)
		t.savedDirs.BeforeWrite(dir)
		delete(t.appended, dir)
	}
}

// delete only marks a fence. Tokens of different locks cannot be compared, so no floor can stand in
// for its highest token: it goes on refusing smaller ones until a new fence needs its capacity.
func (t *fences) delete(name string) command.Result {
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

func (t *fences) markDeleted(f *fence) {
	t.saved.BeforeWrite(f.name)
	if last := t.deleted.Last; last != nil {
		t.saved.BeforeWrite(last.name)
	}
	f.deleted = &table.Links[fence]{}
	t.deleted.Push(f, inDeleted)
	t.nDeleted++
}

// unmark takes a fence off the list of deleted ones, if it is on it.
func (t *fences) unmark(f *fence) {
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
func (t *fences) live() uint64 { return uint64(len(t.byName)) - t.nDeleted }

// evict drops the fences that were deleted first until one more fence fits.
func (t *fences) evict() {
	for f := t.deleted.First; f != nil && uint64(len(t.byName)) >= t.limit.Fences; f = t.deleted.First {
		t.unmark(f)
		delete(t.byName, f.name)
		t.nameBytes -= uint64(len(f.name))
	}
}

func (t *fences) deletedNames() []string {
	names := slices.Grow([]string(nil), int(t.nDeleted))
	for f := t.deleted.First; f != nil; f = f.deleted.Next {
		names = append(names, f.name)
	}
	return names
}

// writeDeleted writes the list of deleted fences. It follows the fences themselves.
func (t *fences) writeDeleted(k *codec.Coder, im *table.MapImage) {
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

func (t *fences) readDeleted(k *codec.Coder) {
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
