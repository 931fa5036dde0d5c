package consensus

import "context"

// host is the Engine as its client and its server see it. These methods are not on Engine, because
// package consensus publishes every exported method of that type.
type host struct{ e *Engine }

func (h host) Replica() *voter                      { return h.e.replica() }
func (h host) Hash() [hashBytes]byte                { return h.e.hash() }
func (h host) Members() []Peer                      { return h.e.members() }
func (h host) VoterNames() []string                 { return h.e.voterNames() }
func (h host) Leaving() bool                        { return h.e.departure.active() }
func (h host) Departed() bool                       { return h.e.Departed() }
func (h host) Why() error                           { return h.e.why() }
func (h host) Changed() <-chan struct{}             { return h.e.changed() }
func (h host) Wake()                                { h.e.wake() }
func (h host) Fail(err error)                       { h.e.fail(err) }
func (h host) WaitsForSpace(what string, err error) { h.e.waitsForSpace(what, err) }
func (h host) LearnVersion(v int)                   { h.e.learnVersion(v) }
func (h host) Background(fn func()) bool            { return h.e.background(fn) }

func (h host) RequireVersion(ctx context.Context, need int) error {
	return h.e.requireVersion(ctx, need)
}

func (h host) Leader() localLeader {
	if v := h.e.replica(); v != nil {
		return v.Leader()
	}
	return nil
}

func (h host) Reader() localReader {
	if v := h.e.member(); v != nil {
		return v
	}
	return nil // not v: an interface that holds a nil pointer is not nil
}

// parts are the components of an Engine.
type parts struct {
	Founder *founder
	Server  *server
	Replica *voter // nil unless one is running
}

// partsOf returns the components of e, for tests of other packages that run whole nodes.
func partsOf(e *Engine) parts {
	return parts{Founder: e.founder, Server: e.server, Replica: e.replica()}
}
