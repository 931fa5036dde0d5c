package engine

import (
	"context"

	"github.com/clatter-go/clatter/consensus/internal/bootstrap"
	"github.com/clatter-go/clatter/consensus/internal/client"
	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/consensus/internal/voter"
)

// host is the Engine as its client and its server see it. These methods are not on Engine, because
// package consensus publishes every exported method of that type.
type host struct{ e *Engine }

func (h host) Replica() *voter.Voter               { return h.e.replica() }
func (h host) Hash() [protocol.HashSize]byte       { return h.e.hash() }
func (h host) Members() []config.Peer              { return h.e.members() }
func (h host) FailedMembers() []config.Peer        { return h.e.failedMembers() }
func (h host) VoterNames() []string                { return h.e.voterNames() }
func (h host) Leaving() bool                       { return h.e.departure.active() }
func (h host) Departed() bool                      { return h.e.Departed() }
func (h host) Why() error                          { return h.e.why() }
func (h host) Changed() <-chan struct{}            { return h.e.changed() }
func (h host) Wake()                               { h.e.wake() }
func (h host) Fail(err error)                      { h.e.fail(err) }
func (h host) StorageWaits(what string, err error) { h.e.storageWaits(what, err) }
func (h host) LearnVersion(v int)                  { h.e.learnVersion(v) }
func (h host) Background(fn func()) bool           { return h.e.background(fn) }

func (h host) RequireVersion(ctx context.Context, need int) error {
	return h.e.requireVersion(ctx, need)
}

func (h host) Leader() protocol.Leader {
	if v := h.e.replica(); v != nil {
		return v.Leader()
	}
	return nil
}

func (h host) Reader() protocol.Reader {
	if v := h.e.member(); v != nil {
		return v
	}
	return nil // not v: an interface that holds a nil pointer is not nil
}

// Parts are the components of an Engine.
type Parts struct {
	Founder *bootstrap.Bootstrapper
	Server  *voter.Server
	Replica *voter.Voter       // nil unless one is running
	Link    *client.RemoteLink // nil while the node leads or has no link
}

// PartsOf returns the components of e, for tests of other packages that run whole nodes.
func PartsOf(e *Engine) Parts {
	return Parts{Founder: e.founder, Server: e.server, Replica: e.replica(), Link: e.driver.RemoteLink()}
}
