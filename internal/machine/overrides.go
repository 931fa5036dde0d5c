package machine

import "github.com/clatter-go/clatter/internal/command"

// These reads let a server find the fields of a command that would override what others have stored.
// They are no part of the rules.

// HasOtherLimit reports whether a limiter exists with a limit other than this one.
func (m *Machine) HasOtherLimit(name string, limit command.Limit) bool {
	l := m.limits.byName[name]
	return l != nil && l.now != limit
}

// KeepRetentions raises the retentions that d would shorten to those in force, and reports whether
// it has changed d. A worker may shorten a default retention while that keeps no task.
func (m *Machine) KeepRetentions(d *command.Declaration) (changed bool) {
	q := m.tasks.queues[d.Queue]
	if q == nil || d.Withdraw && m.tasks.second() {
		return false
	}
	set := d.Set
	if set == 0 && !d.Worker || !m.tasks.second() {
		set = command.SetRetention | command.SetDeadRetention
	}
	defaults, declared := &queue{settings: withDefaults(command.QueueSettings{})}, &queue{settings: q.settings}
	for pool, field := range [pools]*uint64{resultPool: &d.Retention, letterPool: &d.DeadRetention} {
		// Inside the loop, because the default for dead letters depends on the other retention.
		adoptSettings(&declared.settings, &d.QueueSettings, set)
		declared.settings = withDefaults(declared.settings)
		inForce := q.retention(pool)
		unused := d.Worker && q.keptIn(pool).first == nil && inForce == defaults.retention(pool)
		if declared.retention(pool) < inForce && !unused {
			*field, changed = inForce, true
		}
	}
	return changed
}
