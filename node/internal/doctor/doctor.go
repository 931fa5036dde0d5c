// Package doctor surveys a cluster, and says what is wrong with it and what to do. The command line
// and the dashboard both use it. It needs no quorum and changes nothing.
//
// Each subject has a file. Its read method, if it has one, collects facts and is listed in
// [Doctor.Examine]. Its check method does no I/O, and is listed in examination.diagnose.
package doctor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/attach"
	"github.com/clatter-go/clatter/node/internal/inside"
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
	host    *attach.Host
}

// New returns a Doctor for a node that has started.
func New(n *node.Node) *Doctor {
	host := inside.Host(n)
	return &Doctor{Limit: context.WithTimeout, node: n, wire: host.Transport, members: host.Members, host: host}
}

// Examine asks every live member about itself and returns the findings, the most severe first.
// It sets s.Faults and s.Delays, and completes the list of queues in s.State.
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
	d.findRefusals(ctx, e)
	if s.NoQuorum == nil && s.State != nil && !s.State.Stale {
		d.read(ctx, e, []subject{
			{"queues", d.readQueues}, {"locks", d.readLocks}, {"sagas", d.readSagas}, {"outboxes", d.readOutboxes},
			{"two-phase commits", d.readCoordinators}, {"services", d.readServices}, {"sites", d.readSites}, {"shards", d.readShards},
		})
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	s.Faults, s.Delays = faultsOf(e.views), delaysOf(e.views)
	for name := range e.refused {
		s.Faults[name] = "refused"
	}
	return e.diagnose(), nil
}

// subject is a part of the shared state. Its function sets only its own fields of the examination.
type subject struct {
	name string
	read func(context.Context, *examination) error
}

// read reads the subjects concurrently, and reports those that the checks will see only in part.
func (d *Doctor) read(ctx context.Context, e *examination, subjects []subject) {
	ctx, cancel := d.Limit(ctx, d.host.Stretch(readWait))
	defer cancel()
	errs := make([]error, len(subjects))
	var wg sync.WaitGroup
	for i, s := range subjects {
		wg.Go(func() { errs[i] = s.read(ctx, e) })
	}
	wg.Wait()
	var denied []string
	for i, err := range errs {
		if errors.Is(err, consensus.ErrDenied) {
			denied = append(denied, subjects[i].name)
		} else if err != nil {
			e.report(Note, "unchecked", "Allow more time, as with 'clatter doctor --timeout 5m'.",
				"Not all %s were checked: %s.", subjects[i].name, sensitive(err.Error()))
		}
	}
	if len(denied) > 0 {
		e.report(Note, "unchecked", "Use a certificate whose role may read them.",
			"For lack of permission, these were not fully checked: %s.", someNames(denied))
	}
}
