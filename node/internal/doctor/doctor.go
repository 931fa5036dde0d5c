// Package doctor surveys a cluster, and says what is wrong with it and what to do. The command line
// and the dashboard both use it. It needs no quorum and changes nothing.
//
// Each subject has a file. Its read method, if it has one, collects facts and is listed in
// [Doctor.Examine]. Its check method does no I/O, and is listed in examination.diagnose.
package doctor

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/attach"
	"github.com/clatter-go/clatter/node/internal/operator"
	"github.com/clatter-go/clatter/transport"
)

// Time limits of the steps.
const (
	briefWait = 3 * time.Second  // for what a healthy cluster does at once
	readWait  = 10 * time.Second // for reading the shared state
)

// Doctor looks at a cluster through one node, which is a member or an observer.
type Doctor struct {
	// Limit returns the context of a step that should take at most d. Default context.WithTimeout.
	Limit func(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)

	node    *node.Node
	wire    *transport.Transport
	members *membership.List
}

// New returns a Doctor for a node that has started.
func New(n *node.Node) *Doctor {
	host := attach.Of(n)
	return &Doctor{Limit: context.WithTimeout, node: n, wire: host.Transport, members: host.Members}
}

// Examine asks every live member about itself and returns the findings, the most severe first.
func (d *Doctor) Examine(ctx context.Context, s *Survey) ([]Finding, error) {
	e := &examination{Survey: s, now: time.Now()}
	up := s.Names(Member.Up)
	views := d.askAll(ctx, up, operator.CheckReady)
	for range up {
		e.views = append(e.views, <-views)
	}
	slices.SortFunc(e.views, func(a, b *nodeView) int { return strings.Compare(a.name, b.name) })
	if len(e.views) > 0 && !slices.ContainsFunc(e.views, func(v *nodeView) bool { return v.denied() == nil }) {
		return nil, e.views[0].denied()
	}
	if s.NoQuorum == nil && s.State != nil {
		reading, cancel := d.Limit(ctx, readWait)
		defer cancel()
		_ = d.readBacklogs(reading, e) // the checks use what was read in time
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return e.diagnose(), nil
}
