package machine

import "github.com/clatter-go/clatter/internal/command"

// These reads let a server find the fields of a command that would override what others have stored.
// They are no part of the rules.

// MayReplaceLimit reports whether a limiter exists with another limit than that of c, which the policy of c may replace.
func (m *Machine) MayReplaceLimit(c *command.Take) bool {
	if c.Policy == command.LimitFollow && m.limits.Pinned(c.Name) {
		return false
	}
	return m.limits.Has(c.Name) && m.limits.Limit(c.Name) != c.Limit
}

// KeepRetentions raises the retentions that d would shorten to those in force, and reports whether
// it has changed d. A worker may shorten a default retention while that keeps no task.
func (m *Machine) KeepRetentions(d *command.Declaration) (changed bool) {
	return m.tasks.KeepRetentions(d)
}
