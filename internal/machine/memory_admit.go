package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine/internal/table"
	"github.com/clatter-go/clatter/internal/version"
)

// memoryFull is the body of the answer that Bounds.Memory causes. N is the share that is used up.
const memoryFull = "bytes of state may be stored before calls of this kind are refused; delete data to make room"

// admit refuses a command that would take the state beyond its share of Bounds.Memory. One that adds
// nothing is never refused.
func (m *Machine) admit(s *session, op command.Op, body []byte) command.Result {
	if m.ClusterVersion < version.Second || op.EndsByName() || op.EndsWork() {
		return command.Result{}
	}
	// No command adds more than this, so far from the limit none is decoded twice.
	used := m.storedMemory()
	if used+256*uint64(len(body))+1<<20 <= m.limit.DataMemory() {
		return command.Result{}
	}
	in := &codec.Coder{Buf: body, Reading: true, Version: m.ClusterVersion}
	if more, share := m.growth(s, op, in); in.Err == nil && more > 0 && used+more > share {
		return table.Full(command.BoundMemory, memoryFull, share)
	}
	return command.Result{}
}

// growth estimates the memory that a command would add, and returns the share that applies to it.
func (m *Machine) growth(s *session, op command.Op, in *codec.Coder) (more, share uint64) {
	if op.Ledger() {
		return m.tasks.Growth(s.ID, op, in)
	}
	size := table.Allocated(uint64(len(in.Buf)))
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
	case command.OpReserve:
		more = reservedBytes
	case command.OpAdd, command.OpSwapCounter:
		more = unless(m.counters.values[name] != 0, counterMemory)
	case command.OpIDBlock:
		more = unless(m.counters.blocks[name] != 0, counterMemory)
	case command.OpSetLimit:
		more = unless(m.limits.Has(name), limiterMemory)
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
		return unless(m.limits.HasBucket(name, c.Key), bucketMemory), m.limit.LockMemory()
	default:
	}
	return more, m.limit.DataMemory()
}

// admitSession is admit for a new session.
func (m *Machine) admitSession() command.Result {
	if m.ClusterVersion < version.Second || len(m.sessions.byID) < table.AlwaysAdmitted || m.storedMemory() < m.limit.SessionMemory() {
		return command.Result{}
	}
	return table.Full(command.BoundMemory, memoryFull, m.limit.SessionMemory())
}

func (m *Machine) txnGrowth(c *command.Txn) (more, share uint64) {
	if _, reserved := m.locks.reserved.covering(c); reserved || c.Problem() != "" {
		return 0, 0
	}
	if g := m.keys.growth(c); g.bytes > 0 {
		more = table.Allocated(uint64(g.bytes)) + uint64(max(g.keys, 0))*keyMemory
	}
	for i := range c.Submits {
		more += m.tasks.SubmitGrowth(&c.Submits[i])
	}
	return more, m.limit.DataMemory()
}

// memoryShort reports whether there is no memory for more bytes that a running task reports.
func (m *Machine) memoryShort(more int) bool {
	return m.ClusterVersion >= version.Second && m.storedMemory()+uint64(more) > m.limit.LockMemory()
}
