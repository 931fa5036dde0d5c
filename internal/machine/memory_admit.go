package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// alwaysAdmitted is how many sessions, and how many workers, are admitted at any usage. After the limit
// was lowered far below the usage, a new node can still delete, finish tasks or raise it again.
const alwaysAdmitted = 1000

// admit refuses a command that would take the state beyond its share of Bounds.Memory. One that adds
// nothing is never refused.
func (m *Machine) admit(s *session, op command.Op, body []byte) command.Result {
	if m.version < version.Second || op.EndsByName() || op.EndsWork() {
		return command.Result{}
	}
	// No command adds more than this, so far from the limit none is decoded twice.
	used := m.storedMemory()
	if used+256*uint64(len(body))+1<<20 <= m.limit.DataMemory() {
		return command.Result{}
	}
	in := &codec.Coder{Buf: body, Reading: true, Version: m.version}
	if more, share := m.growth(s, op, in); in.Err == nil && more > 0 && used+more > share {
		return full(command.TextMemoryFull, share)
	}
	return command.Result{}
}

// growth estimates the memory that a command would add, and returns the share that applies to it.
func (m *Machine) growth(s *session, op command.Op, in *codec.Coder) (more, share uint64) {
	size, t := allocated(uint64(len(in.Buf))), &m.tasks
	unless := func(exists bool, room uint64) uint64 {
		if exists {
			return 0
		}
		return size + room
	}
	var name string // most commands begin with one
	first := *in
	first.String(&name)
	switch op {
	case command.OpTxn:
		var c command.Txn
		c.Fields(in)
		return m.txnGrowth(&c)
	case command.OpSubmit:
		var c command.Submit
		c.Fields(in)
		more = t.growth(&c)
	case command.OpCron:
		var c command.Cron
		c.Fields(in)
		more = t.growth(&command.Submit{Queue: c.Queue, Tasks: c.Tasks}) + unless(!c.New || t.cron(c.Queue, c.Name) != nil, scheduleMemory)
	case command.OpReserve:
		more = reservedBytes
	case command.OpAdd, command.OpSwapCounter:
		more = unless(m.counters.values[name] != 0, counterMemory)
	case command.OpIDBlock:
		more = unless(m.counters.blocks[name] != 0, counterMemory)
	case command.OpSetLimit:
		more = unless(m.limits.byName[name] != nil, limiterMemory)
	case command.OpAcquire:
		var c command.Acquire
		c.Fields(in)
		return size + 8*min(c.Permits, command.MaxPermits) + uint64(1+len(c.More))*(holdMemory+nameMemory), m.limit.LockMemory()
	case command.OpAnnounce:
		return size, m.limit.LockMemory()
	case command.OpAdmit:
		return unless(m.fences.byName[name] != nil, fenceMemory), m.limit.LockMemory()
	case command.OpTake:
		var c command.Take
		c.Fields(in)
		l := m.limits.byName[name]
		return unless(l != nil && l.buckets[c.Key] != nil, bucketMemory), m.limit.LockMemory()
	case command.OpWant:
		return unless(t.queues[name] != nil && (t.workers < alwaysAdmitted || t.worker(s.id, name) != nil), workerMemory), m.limit.SessionMemory()
	case command.OpQueue:
		return unless(t.queues[name] != nil && (t.declarers.n < alwaysAdmitted || t.declarers.has(s.id, name)), workerMemory), m.limit.SessionMemory()
	default:
	}
	return more, m.limit.DataMemory()
}

// admitSession is admit for a new session.
func (m *Machine) admitSession() command.Result {
	if m.version < version.Second || len(m.sessions.byID) < alwaysAdmitted || m.storedMemory() < m.limit.SessionMemory() {
		return command.Result{}
	}
	return full(command.TextMemoryFull, m.limit.SessionMemory())
}

func (m *Machine) txnGrowth(c *command.Txn) (more, share uint64) {
	if _, reserved := m.locks.reserved.covering(c); reserved || c.Problem() != "" {
		return 0, 0
	}
	if g := m.keys.growth(c); g.bytes > 0 {
		more = allocated(uint64(g.bytes)) + uint64(max(g.keys, 0))*keyMemory
	}
	for i := range c.Submits {
		more += m.tasks.growth(&c.Submits[i])
	}
	return more, m.limit.DataMemory()
}

// growth estimates the memory that a submit would add. Duplicates add nothing.
func (t *tasks) growth(c *command.Submit) (more uint64) {
	q := t.queues[c.Queue]
	for i := range c.Tasks {
		s := &c.Tasks[i]
		if q != nil && q.uniques[s.Unique] != nil {
			continue
		}
		more += taskRoom + uint64(len(s.Payload)+len(s.Carry)+24*len(s.After)) + uint64(labelBytes(s.Needs)) + taskMemory
		for _, key := range []string{s.Unique, s.OrderKey, s.FairKey} {
			if key != "" {
				more += tenantMemory + uint64(len(key))
			}
		}
	}
	if q == nil && more > 0 {
		more += queueMemory
	}
	return allocated(more)
}

// shortError is how many bytes of an error text are stored when memory is short.
const shortError = 64

// memoryShort reports whether there is no memory for more bytes that a running task reports.
func (m *Machine) memoryShort(more int) bool {
	return m.version >= version.Second && m.storedMemory()+uint64(more) > m.limit.LockMemory()
}

// economize removes from the end of an attempt what there is no memory for. The end itself is never refused.
func (m *Machine) economize(x *task, e *command.End) {
	grows := max(len(e.Checkpoint)-len(x.extra().checkpoint), 0)
	kept := grows + len(e.Err) + len(e.Progress.Note)
	if e.How == command.EndDead {
		kept += len(e.Result)
	}
	if kept == 0 || e.How == command.EndDone || e.How == command.EndDiscard || !m.memoryShort(kept) {
		return
	}
	e.Err, e.Result, e.Progress.Note = prefixOf(e.Err, shortError), nil, ""
	if grows > 0 {
		e.Checkpoint = x.more.checkpoint
	}
}
