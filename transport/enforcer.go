package transport

// Enforcer returns the name of a peer that has [Config].Enforces set, or "" if none is known.
//
// The answer outlasts the peer's connection, so that a partition does not change it. It is forgotten
// when no such peer is connected, and authority is this node or a connected peer.
func (t *Transport) Enforcer(authority string) string {
	if t.enforcer.Load() == nil {
		return ""
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	forget := authority == t.cfg.Name
	for l := range t.links {
		if l.enforces {
			return l.peer.Name
		}
		forget = forget || l.peer.Name == authority
	}
	if last := t.enforcer.Load(); last != nil && !forget {
		return *last
	}
	t.enforcer.Store(nil)
	return ""
}
