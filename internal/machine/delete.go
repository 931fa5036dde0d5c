package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/oncetable"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
)

func (m *Machine) deleteRecord(c *command.Delete) command.Result {
	switch c.Kind {
	case command.RecordCounter:
		m.counters.delete(c.Name)
		m.onceKeys.Void(oncetable.CounterSubject, c.Name)
	case command.RecordDirectory:
		m.keys.deleteDirectory(c.Name)
	case command.RecordLimiter:
		m.limits.Delete(c.Name)
		m.onceKeys.Void(oncetable.LimiterSubject, c.Name)
	case command.RecordFence:
		return m.fences.Delete(c.Name)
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
		m.onceKeys.Void(oncetable.QueueSubject, c.Queue)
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
