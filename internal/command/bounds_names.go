package command

import (
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/version"
)

// NamedBound is a bound as operators know it.
type NamedBound struct {
	Name  string  // public, and never changed
	Max   *uint64 // the field of Bounds
	Least uint64  // with less, the command that raises it again could be refused

	refusals []string // the bodies of the answers that it causes; none if it evicts instead
}

// Refuses reports whether commands are refused when the bound is reached. Other bounds evict.
func (b NamedBound) Refuses() bool { return len(b.refusals) > 0 }

// TextFences is part of a hashed answer.
const TextFences = "resources at fences, which are never forgotten"

// TextHoldBytes says what the bound of bytes is about.
const TextHoldBytes = "bytes of labels and values of locks and elections"

// TextMemoryFull is the body of the answer that Bounds.Memory causes. N is the share that is used up.
const TextMemoryFull = "bytes of state may be stored before calls of this kind are refused; delete data to make room"

// TextBackupTooLarge is the body of the answer to a backup that does not fit. N is Bounds.Memory.
const TextBackupTooLarge = "bytes of memory, and the backup needs more"

// Named lists the fields of b, always in the same order.
func (b *Bounds) Named() []NamedBound {
	return []NamedBound{
		{Name: "memory_bytes", Max: &b.Memory, Least: 64 << 20, refusals: []string{TextMemoryFull, TextBackupTooLarge}},
		{Name: "sessions", Max: &b.Sessions, Least: 100, refusals: []string{"sessions"}},
		{Name: "session_answers", Max: &b.Outstanding, Least: 100, refusals: []string{"answers of the session are not acknowledged"}},
		{Name: "session_answer_bytes", Max: &b.Answers, Least: 1 << 20, refusals: []string{"bytes of answers of the session are not acknowledged"}},
		{Name: "answer_bytes", Max: &b.AllAnswers, Least: 16 << 20, refusals: []string{"bytes of answers of all sessions are not acknowledged"}},
		{Name: "waiters", Max: &b.Waiters, refusals: []string{"waiters of one name", "runs at one fence"}},
		{Name: "holds", Max: &b.Requests, refusals: []string{"holds and waits of locks and elections"}},
		{Name: "hold_bytes", Max: &b.RequestBytes, refusals: []string{TextHoldBytes}},
		{Name: "fences", Max: &b.Fences, refusals: []string{TextFences}},
		{Name: "fence_runs", Max: &b.Runs, refusals: []string{"runs at fences"}},
		{Name: "keys", Max: &b.Keys, refusals: []string{"keys"}},
		{Name: "key_bytes", Max: &b.KeyBytes, refusals: []string{"bytes of keys and values"}},
		{Name: "directories", Max: &b.Dirs, refusals: []string{"directories with numbered keys"}},
		{Name: "counters", Max: &b.Counters, refusals: []string{"counters that are not 0"}},
		{Name: "id_counters", Max: &b.Blocks, refusals: []string{"names of id blocks"}},
		{Name: "limiters", Max: &b.Limiters, refusals: []string{"names of limiters"}},
		{Name: "limiter_buckets", Max: &b.Buckets, refusals: []string{"keys of limiters in use, and leases of them"}},
		{Name: "queues", Max: &b.Queues, refusals: []string{"queues"}},
		{Name: "queue_pending_bytes", Max: &b.Pending, refusals: []string{"bytes of unfinished tasks of the queue"}},
		{Name: "pending_bytes", Max: &b.Ledger, refusals: []string{"bytes of unfinished tasks of all queues"}},
		{Name: "unique_keys", Max: &b.Uniques, refusals: []string{"unique keys of all queues"}},
		{Name: "workers", Max: &b.Workers, refusals: []string{"sessions that work at queues", "sessions that configure queues"}},
		{Name: "schedules", Max: &b.Crons, refusals: []string{"schedules of all queues"}},
		{Name: "backup_bytes", Max: &b.Backup, refusals: []string{"bytes of a backup"}},
		{Name: "history_changes", Max: &b.Events},
		{Name: "history_bytes", Max: &b.EventBytes},
		{Name: "idle_names", Max: &b.Idle},
		{Name: "once_keys", Max: &b.OnceKeys},
		{Name: "once_key_bytes", Max: &b.OnceBytes},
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
	if slices.Index(b.all(), field) < firstBounds {
		return version.First
	}
	return version.Second
}

// BoundUsage is one bound in a Summary.
type BoundUsage struct {
	Name      string
	Max, Used uint64
	Refuses   bool // commands are refused when it is reached
	Full      bool // and it is
}

func (m *BoundUsage) Fields(k *codec.Coder) {
	k.String(&m.Name)
	k.Uint64(&m.Max)
	k.Uint64(&m.Used)
	k.Bool(&m.Refuses)
	k.Bool(&m.Full)
}

// boundOf maps the body of a Full or WindowFull answer to the name of its bound.
var boundOf = func() map[string]string {
	names := map[string]string{}
	for _, b := range new(Bounds).Named() {
		for _, text := range b.refusals {
			names[text] = b.Name
		}
	}
	return names
}()

// Exhausted says what a Full or WindowFull answer has run out of, and which limit to raise if there
// is one. The text comes from a peer: escape it for display.
func (r Result) Exhausted() string {
	what := string(r.Body)
	name, known := boundOf[what]
	if !known {
		return what
	}
	if what == TextFences {
		what = "resources at fences"
	}
	return fmt.Sprintf("%s (limit %q; raise it with Admin.SetLimit)", what, name)
}
