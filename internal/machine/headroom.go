package machine

import "github.com/clatter-go/clatter/internal/command"

// withHeadroom carries out a command under the wider bounds of its headroom. All tables read
// m.limit, so none of them needs to know of headroom.
func (m *Machine) withHeadroom(a *apply, c *command.Cmd) command.Result {
	c.Headroom = min(c.Headroom, command.OperatorHeadroom)
	a.Headroom = c.Headroom
	setsBounds := c.Op == command.OpBounds || c.Op == command.OpDeriveMemory || c.Op == command.OpRestore || c.Op == command.OpVersion
	if c.Headroom == command.NoHeadroom || setsBounds {
		return m.once(a, c)
	}
	configured := m.limit
	if c.Headroom == command.OperatorHeadroom { // a limit that was set far too low must not lock the operator out
		m.limit.Sessions = max(m.limit.Sessions, defaultBounds.Sessions)
	}
	m.limit.Widen(c.Headroom)
	r := m.once(a, c)
	m.limit = configured
	return r
}
