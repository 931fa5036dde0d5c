package machine

import (
	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// defaultBounds are far above what the programs that this is made for need. They stop mistakes,
// and say nothing of what a node usually takes.
var defaultBounds = command.Bounds{
	Sessions: 100_000, Outstanding: 4096, Answers: 16 << 20, AllAnswers: 1 << 30,
	Waiters: 10_000, Edges: 10_000, Idle: 10_000, Requests: 1_000_000, RequestBytes: 256 << 20,
	Events: 10_000, EventBytes: 64 << 20,
	Keys: 1_000_000, KeyBytes: 1 << 30, Dirs: 100_000,
	Counters: 1_000_000, Blocks: 100_000,
	OnceKeys: 100_000, OnceBytes: 64 << 20, OnceSeconds: command.MostOnceSeconds,
	Fences: 1_000_000, Runs: 100_000,
	Pending: 1 << 30, Finished: 100_000, Kept: 256 << 20, Claimed: 16 << 20,
	Ledger: 4 << 30, Queues: 10_000, Uniques: 2_000_000, Workers: 1_000_000, Blames: 1_000, Crons: 10_000,
	Backup: 8 << 30, Limiters: 10_000, Buckets: 1_000_000,
	Dead: 100_000, AllKept: 256 << 20, AllDead: 256 << 20,
	Memory: 1 << 40, Slice: 250, ErasureSeconds: command.DefaultErasureSeconds,
}

// raiseScheduleLimit is the migration to version.StoredSchedules that raises the default of Bounds.Crons.
func raiseScheduleLimit(m *Machine, _ uint64, _ int64) {
	if m.limit.Crons == defaultBounds.Crons {
		m.limit.Crons = 100_000
	}
}

// bound changes the bounds. A memory limit that it sets counts as chosen.
func (m *Machine) bound(a *apply, c *command.Bounds) command.Result {
	m.limit.Merge(c)
	m.memoryDerived = m.memoryDerived && c.Memory == 0
	m.locks.TrimIdle(&a.Step)
	m.history.skipSummary(a, uint64(len(m.history.kept()))-min(uint64(len(m.history.kept())), m.limit.Events))
	m.history.trim()
	m.tasks.BoundsChanged()
	k := codec.Coder{Version: m.ClusterVersion}
	m.limit.Fields(&k)
	return command.Result{Body: k.Written()}
}
