package command

import (
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/version"
)

// NamedBound is a bound as operators know it.
type NamedBound struct {
	Name  string  // public, and never changed
	Max   *uint64 // the field of Bounds
	Least uint64  // with less, the command that raises it again could be refused
	Most  uint64  // 0 if any value is allowed
	ID    BoundID // what its refusals carry; NoBound if it evicts instead
}

// Refuses reports whether commands are refused when the bound is reached. Other bounds evict.
func (b NamedBound) Refuses() bool { return b.ID != NoBound }

// Named lists the fields of b, always in the same order.
func (b *Bounds) Named() []NamedBound {
	return []NamedBound{
		{Name: "memory_bytes", Max: &b.Memory, Least: LeastMemory, ID: BoundMemory},
		{Name: "sessions", Max: &b.Sessions, Least: 100, ID: BoundSessions},
		{Name: "session_answers", Max: &b.Outstanding, Least: 100, ID: BoundOutstanding},
		{Name: "session_answer_bytes", Max: &b.Answers, Least: 1 << 20, ID: BoundAnswers},
		{Name: "answer_bytes", Max: &b.AllAnswers, Least: 16 << 20, ID: BoundAllAnswers},
		{Name: "waiters", Max: &b.Waiters, ID: BoundWaiters},
		{Name: "holds", Max: &b.Requests, ID: BoundRequests},
		{Name: "hold_bytes", Max: &b.RequestBytes, ID: BoundRequestBytes},
		{Name: "fences", Max: &b.Fences, ID: BoundFences},
		{Name: "fence_runs", Max: &b.Runs, ID: BoundRuns},
		{Name: "keys", Max: &b.Keys, ID: BoundKeys},
		{Name: "key_bytes", Max: &b.KeyBytes, ID: BoundKeyBytes},
		{Name: "directories", Max: &b.Dirs, ID: BoundDirs},
		{Name: "counters", Max: &b.Counters, ID: BoundCounters},
		{Name: "id_counters", Max: &b.Blocks, ID: BoundBlocks},
		{Name: "limiters", Max: &b.Limiters, ID: BoundLimiters},
		{Name: "limiter_buckets", Max: &b.Buckets, ID: BoundBuckets},
		{Name: "queues", Max: &b.Queues, ID: BoundQueues},
		{Name: "queue_pending_bytes", Max: &b.Pending, ID: BoundPending},
		{Name: "pending_bytes", Max: &b.Ledger, ID: BoundLedger},
		{Name: "unique_keys", Max: &b.Uniques, ID: BoundUniques},
		{Name: "workers", Max: &b.Workers, ID: BoundWorkers},
		{Name: "schedules", Max: &b.Crons, ID: BoundCrons},
		{Name: "backup_bytes", Max: &b.Backup, ID: BoundBackup},

		{Name: "history_changes", Max: &b.Events},
		{Name: "history_bytes", Max: &b.EventBytes},
		{Name: "erasure_seconds", Max: &b.ErasureSeconds, Least: LeastErasureSeconds, Most: MostErasureSeconds},
		{Name: "idle_names", Max: &b.Idle},
		{Name: "once_keys", Max: &b.OnceKeys},
		{Name: "once_key_bytes", Max: &b.OnceBytes},
		{Name: "once_key_seconds", Max: &b.OnceSeconds, Least: 60, Most: MostOnceSeconds},
		{Name: "queue_finished_tasks", Max: &b.Finished},
		{Name: "queue_finished_bytes", Max: &b.Kept},
		{Name: "finished_bytes", Max: &b.AllKept},
		{Name: "queue_dead_tasks", Max: &b.Dead},
		{Name: "dead_bytes", Max: &b.AllDead},
		{Name: "claimed_bytes", Max: &b.Claimed},
		{Name: "worker_losses", Max: &b.Blames},
		{Name: "deadlock_edges", Max: &b.Edges},
		{Name: "cleanup_batch", Max: &b.Slice, Least: 10},
	}
}

// Since returns the first cluster version that has the bound with that field.
func (b *Bounds) Since(field *uint64) int {
	switch i := slices.Index(b.all(), field); {
	case i < firstBounds:
		return version.First
	case i < secondBounds:
		return version.Second
	case field == &b.ErasureSeconds:
		return version.Erasure
	default:
		return version.WholeOnceWindow
	}
}

// BoundUsage is one bound in a Summary.
type BoundUsage struct {
	Name      string
	Max, Used uint64
	Refuses   bool // commands are refused when it is reached
	Full      bool // and it is; of once_key_seconds, that its results do not fit
}

func (m *BoundUsage) Fields(k *codec.Coder) {
	k.String(&m.Name)
	k.Uint64(&m.Max)
	k.Uint64(&m.Used)
	k.Bool(&m.Refuses)
	k.Bool(&m.Full)
}
