package machine

import "github.com/clatter-go/clatter/internal/command"

// These reads let a server find the fields of a command that would override what others have stored.
// They are no part of the rules.

// HasOtherLimit reports whether a limiter exists with a limit other than this one.
func (m *Machine) HasOtherLimit(name string, limit command.Limit) bool {
	return m.limits.Has(name) && m.limits.Limit(name) != limit
}

// KeepRetentions raises the retentions that d would shorten to those in force, and reports whether
// it has changed d. A worker may shorten a default retention while that keeps no task.
func (m *Machine) KeepRetentions(d *command.Declaration) (changed bool) {
	return m.tasks.KeepRetentions(d)
}
