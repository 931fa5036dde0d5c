package queuesettings

import (
	"time"

	"github.com/clatter-go/clatter/internal/codec"
	"github.com/clatter-go/clatter/internal/command"
)

// The pools of finished tasks that have a retention of their own. Any further pool has that of Letters.
const (
	Results = iota
	Letters
)

// DefaultDeadRetention is the least time for which dead tasks are kept unless a queue sets one.
const DefaultDeadRetention = uint64(14 * 24 * time.Hour)

// RetentionOf returns how long the tasks of a pool are kept.
func RetentionOf(s *command.QueueSettings, pool int) uint64 {
	switch {
	case pool == Results:
		return s.Retention
	case s.DeadRetention != 0:
		return s.DeadRetention
	default:
		return max(DefaultDeadRetention, s.Retention)
	}
}

// SetRetentions are the two retentions.
const SetRetentions = command.SetRetention | command.SetDeadRetention

// Guard keeps partitions and outages from erasing the finished tasks of a queue, from version 5 on.
type Guard struct {
	// chosen has the retentions of results and dead tasks that a new process has set last, or 0.
	chosen [Letters + 1]uint64

	// Outages is the real time that did not age dead tasks. The time of their end is stored as real time minus this.
	Outages uint64
}

// Fields codes the guard for a snapshot.
func (g *Guard) Fields(k *codec.Coder) {
	k.Uint64(&g.chosen[Results])
	k.Uint64(&g.chosen[Letters])
	k.Uint64(&g.Outages)
}

// Protect undoes each shortening from inForce to next that nobody has asked for. declared has the settings of
// the declaration that causes the change, if there is one. A new process may shorten what it sets. One
// that returns may only bring back what was chosen last, because a newer process may still be cut off.
// If nothing was chosen, as in a queue that was deleted and created again, it may only replace a default.
func (g *Guard) Protect(inForce, next *command.QueueSettings, declared command.Setting, returning bool) {
	if declared&command.SetRetention != 0 && inForce.DeadRetention == 0 && next.DeadRetention == 0 {
		declared |= command.SetDeadRetention // its default follows Retention
	}
	fields := [...]*uint64{Results: &next.Retention, Letters: &next.DeadRetention}
	isDefault := [...]bool{Results: inForce.Retention == defaultRetention, Letters: inForce.DeadRetention == 0}
	for pool, setting := range [...]command.Setting{Results: command.SetRetention, Letters: command.SetDeadRetention} {
		least, chosen := RetentionOf(inForce, pool), &g.chosen[pool]
		if declared&setting != 0 && !returning {
			*chosen = RetentionOf(next, pool)
		}
		if declared&setting != 0 && (*chosen != 0 || isDefault[pool]) {
			least = min(least, *chosen)
		}
		if RetentionOf(next, pool) < least {
			*fields[pool] = least
		}
	}
}

// Inherit is called for a queue of a backup that has been given the present settings. A default does not shorten a
// retention of the backup, because in a new cluster the process that sets it may not have started yet.
func (g *Guard) Inherit(inForce, backup *command.QueueSettings, present *Guard) {
	g.chosen = present.chosen
	if inForce.Retention == defaultRetention {
		inForce.Retention = max(defaultRetention, backup.Retention)
	}
	if kept := RetentionOf(backup, Letters); inForce.DeadRetention == 0 && kept > RetentionOf(inForce, Letters) {
		inForce.DeadRetention = kept
	}
}
