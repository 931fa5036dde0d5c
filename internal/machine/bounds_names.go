package machine

import (
	"fmt"
	"slices"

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

// fenceResources is part of a hashed answer.
const fenceResources = "resources at fences, which are never forgotten"

// Named lists the fields of b, always in the same order.
func (b *Bounds) Named() []NamedBound {
	return []NamedBound{
		{Name: "memory_bytes", Max: &b.Memory, Least: 64 << 20, refusals: []string{memoryFull, backupTooLarge}},
		{Name: "sessions", Max: &b.Sessions, Least: 100, refusals: []string{"sessions"}},
		{Name: "session_answers", Max: &b.Outstanding, Least: 100, refusals: []string{"answers of the session are not acknowledged"}},
		{Name: "session_answer_bytes", Max: &b.Answers, Least: 1 << 20, refusals: []string{"bytes of answers of the session are not acknowledged"}},
		{Name: "answer_bytes", Max: &b.AllAnswers, Least: 16 << 20, refusals: []string{"bytes of answers of all sessions are not acknowledged"}},
		{Name: "waiters", Max: &b.Waiters, refusals: []string{"waiters of one name", "runs at one fence"}},
		{Name: "holds", Max: &b.Requests, refusals: []string{"holds and waits of locks and elections"}},
		{Name: "hold_bytes", Max: &b.RequestBytes, refusals: []string{requestBytes}},
		{Name: "fences", Max: &b.Fences, refusals: []string{fenceResources}},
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

// used returns what m uses of each bound. Of a bound that applies to each session, name or queue,
// that is the highest use.
func (m *Machine) used() *Bounds {
	p := m.peaks()
	return &Bounds{
		Memory:       m.memory(),
		Sessions:     uint64(len(m.sessions.byID)),
		Outstanding:  p.answers,
		Answers:      p.answerBytes,
		AllAnswers:   m.sessions.answers,
		Waiters:      p.waiters,
		Requests:     m.locks.requests + m.locks.delays,
		RequestBytes: m.locks.bytes,
		Fences:       m.fences.live(),
		Runs:         m.fences.inLine,
		Keys:         uint64(p.store.keys),
		KeyBytes:     uint64(p.store.bytes),
		Dirs:         uint64(p.store.dirs),
		Counters:     uint64(len(m.counters.values)),
		Blocks:       uint64(len(m.counters.blocks)),
		Limiters:     uint64(len(m.limits.byName)),
		Buckets:      m.limits.buckets + m.limits.leases,
		Queues:       uint64(len(m.tasks.queues)),
		Pending:      p.pending,
		Ledger:       m.tasks.pending,
		Uniques:      m.tasks.uniques,
		Workers:      m.tasks.workers,
		Crons:        m.tasks.crons,
		Backup:       m.arrival.size,
		Events:       uint64(len(m.history.kept())),
		EventBytes:   m.history.bytes,
		Idle:         p.idle,
		OnceKeys:     uint64(len(m.onceKeys.byKey)),
		OnceBytes:    m.onceKeys.bytes,
		Finished:     p.finished,
		Kept:         p.finishedBytes,
		AllKept:      m.tasks.pools[resultPool].weight,
		Dead:         p.dead,
		AllDead:      m.tasks.pools[letterPool].weight,
		Claimed:      p.claimed,
		Blames:       uint64(len(m.tasks.blames)),
	}
}

// peaks has the usage that is not kept as a running sum.
type peaks struct {
	store                                           size
	answers, answerBytes, waiters, idle             uint64
	pending, finished, finishedBytes, dead, claimed uint64
}

// peaks visits every session, queue, worker and fence run once, and no key, lock or task.
func (m *Machine) peaks() peaks {
	p := peaks{store: m.keys.used(m.locks.reserved)}
	for _, s := range m.sessions.deadlines {
		p.answers, p.answerBytes = max(p.answers, uint64(len(s.window.answers))), max(p.answerBytes, s.window.bytes)
	}
	for i := range m.locks.names {
		n := &m.locks.names[i]
		if p.idle = max(p.idle, n.idle.n); len(n.ranked) > 0 {
			p.waiters = max(p.waiters, uint64(n.ranked[0].waiting))
		}
	}
	for _, runs := range m.fences.runs {
		for _, r := range runs {
			p.waiters = max(p.waiters, uint64(len(r.fence.line)))
		}
	}
	for _, q := range m.tasks.queues {
		results := &q.shares[resultPool]
		p.pending, p.dead = max(p.pending, q.pending), max(p.dead, q.shares[letterPool].tasks)
		p.finished, p.finishedBytes = max(p.finished, results.tasks), max(p.finishedBytes, results.bytes)
	}
	for _, o := range m.tasks.owners {
		for _, w := range o.workers {
			p.claimed = max(p.claimed, w.bytes)
		}
	}
	return p
}

// BoundUsage is one bound in a Summary.
type BoundUsage struct {
	Name      string
	Max, Used uint64
	Refuses   bool // commands are refused when it is reached
	Full      bool // and it is
}

func (m *BoundUsage) fields(k *coder) {
	k.str(&m.Name)
	k.u64(&m.Max)
	k.u64(&m.Used)
	k.flag(&m.Refuses)
	k.flag(&m.Full)
}

// boundUsage lists the bounds of the present cluster version.
func (m *Machine) boundUsage() (all []BoundUsage) {
	used := m.used().Named()
	for i, b := range m.limit.Named() {
		if m.limit.Since(b.Max) <= m.Version() {
			refuses, reached := b.Refuses(), *used[i].Max >= *b.Max
			if b.Max == &m.limit.Memory {
				reached = m.memoryExhausted()
			}
			all = append(all, BoundUsage{b.Name, *b.Max, *used[i].Max, refuses, refuses && reached})
		}
	}
	return all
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
	if what == fenceResources {
		what = "resources at fences"
	}
	return fmt.Sprintf("%s (limit %q; raise it with Admin.SetLimit)", what, name)
}
