package machine

import "github.com/clatter-go/clatter/internal/command"

// These reads let a server check who owns what a request names. They are no part of the rules.

// SessionOwner returns the node of an open session, and whether the session was ever resumed. The
// node is "" if the session is not open.
func (m *Machine) SessionOwner(id command.SessionID) (node string, resumed bool) {
	if s := m.sessions.open(id); s != nil {
		return s.OpenedBy.Node, s.Boot > 0
	}
	return "", false
}

// Unissued reports whether id may yet be given to a session or a task.
func (m *Machine) Unissued(id uint64) bool { return id > m.WithIncarnation(m.IDs) }

// OriginShared reports whether a node other than the given one has a session with that origin.
func (m *Machine) OriginShared(origin uint64, node string) bool {
	if o := m.sessions.origins[origin]; o != nil {
		for _, s := range o.sessions {
			if s.OpenedBy.Node != node {
				return true
			}
		}
	}
	return false
}

// QueueOf returns the queue of a task, or "" if there is no such task.
func (m *Machine) QueueOf(id command.TaskID) string { return m.tasks.QueueOf(id) }

// Settled reports whether c will never be executed from now on, because its session has ended or
// already has an answer for it.
func (m *Machine) Settled(c *command.Cmd) bool {
	if c.Op.Sessionless() || m.Unissued(uint64(c.Session)) {
		return false
	}
	s := m.sessions.open(c.Session)
	if s == nil {
		return true
	}
	_, seen := s.window.seen(c.Seq)
	return seen && s.obeys(c) // a Resume forgets what was acknowledged of a later process
}
