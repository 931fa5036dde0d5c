package machine

import (
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

// used returns what m uses of each bound. Of a bound that applies to each session, name or queue,
// that is the highest use.
func (m *Machine) used() *command.Bounds {
	p, locks, fences := m.peaks(), m.locks.Usage(), m.fences.Usage()
	used := &command.Bounds{
		Memory:       m.memory(),
		Sessions:     uint64(len(m.sessions.byID)),
		Outstanding:  p.answers,
		Answers:      p.answerBytes,
		AllAnswers:   m.sessions.answers,
		Waiters:      p.waiters,
		Requests:     locks.Requests + locks.Delays,
		RequestBytes: locks.Bytes,
		Fences:       fences.Live,
		Runs:         fences.Runs,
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
		OnceKeys:     uint64(m.onceKeys.Keys.Len()),
		OnceBytes:    max(m.onceKeys.Keys.Bytes(), m.onceKeys.Requests.Bytes(), m.onceKeys.Automatic.Bytes()),
		OnceSeconds:  m.onceKeys.Window.Age(m.now()),
	}
	used.ErasureSeconds = m.erasure.waited / second
	if m.ClusterVersion >= version.WholeOnceWindow {
		used.OnceKeys = uint64(m.onceKeys.Automatic.Len())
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
	p := peaks{store: m.keys.used(m.locks.Reserved)}
	for _, s := range m.sessions.deadlines {
		p.answers, p.answerBytes = max(p.answers, uint64(len(s.window.answers))), max(p.answerBytes, s.window.bytes)
	}
	p.waiters, p.idle = m.locks.Peaks()
	p.waiters = max(p.waiters, m.fences.LongestLine())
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
			full := refuses && reached
			if b.Max == &m.limit.OnceSeconds {
				full = m.onceExhausted()
			}
			all = append(all, command.BoundUsage{Name: b.Name, Max: *b.Max, Used: *used[i].Max, Refuses: refuses, Full: full})
		}
	}
	return all
}
