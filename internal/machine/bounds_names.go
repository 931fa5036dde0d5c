package machine

import "github.com/clatter-go/clatter/internal/command"

// used returns what m uses of each bound. Of a bound that applies to each session, name or queue,
// that is the highest use.
func (m *Machine) used() *command.Bounds {
	p := m.peaks()
	used := &command.Bounds{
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
		Limiters:     m.limits.Usage().Limiters,
		Buckets:      m.limits.Usage().Buckets + m.limits.Usage().Leases,
		Backup:       m.arrival.size,
		Events:       uint64(len(m.history.kept())),
		EventBytes:   m.history.bytes,
		Idle:         p.idle,
		OnceKeys:     uint64(len(m.onceKeys.line)),
		OnceBytes:    max(m.onceKeys.bytes, m.requests.bytes),
	}
	m.tasks.Usage(used)
	return used
}

// peaks has the usage that is not kept as a running sum.
type peaks struct {
	store                               size
	answers, answerBytes, waiters, idle uint64
}

// peaks visits every session and fence run once, and no key or lock.
func (m *Machine) peaks() peaks {
	p := peaks{store: m.keys.used(m.locks.reserved)}
	for _, s := range m.sessions.deadlines {
		p.answers, p.answerBytes = max(p.answers, uint64(len(s.window.answers))), max(p.answerBytes, s.window.bytes)
	}
	for i := range m.locks.names {
		n := &m.locks.names[i]
		if p.idle = max(p.idle, m.locks.evictable(n)); len(n.ranked) > 0 {
			p.waiters = max(p.waiters, uint64(n.ranked[0].waiting))
		}
	}
	for _, runs := range m.fences.runs {
		for _, r := range runs {
			p.waiters = max(p.waiters, uint64(len(r.fence.line)))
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
