package machine

import "github.com/clatter-go/clatter/internal/command"

// used returns what m uses of each bound. Of a bound that applies to each session, name or queue,
// that is the highest use.
func (m *Machine) used() *command.Bounds {
	p := m.peaks()
	return &command.Bounds{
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

// boundUsage lists the bounds of the present cluster version.
func (m *Machine) boundUsage() (all []command.BoundUsage) {
	used := m.used().Named()
	for i, b := range m.limit.Named() {
		if m.limit.Since(b.Max) <= m.Version() {
			refuses, reached := b.Refuses(), *used[i].Max >= *b.Max
			if b.Max == &m.limit.Memory {
				reached = m.memoryExhausted()
			}
			all = append(all, command.BoundUsage{Name: b.Name, Max: *b.Max, Used: *used[i].Max, Refuses: refuses, Full: refuses && reached})
		}
	}
	return all
}
