package matrix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
)

func init() {
	row(feature{
		name:     "services",
		whenFull: goesOn,
		packages: []string{"node/service"},
		workload: useServices,
		grants:   []node.Role{{Write: []string{"app-"}, Kinds: []node.Kind{node.KindService}}},
		promises: promises{
			"listed":  "No instance of a live node disappears.",
			"drained": "Callers learn that an instance is draining.",
		},
	})
}

func useServices(name string) program {
	name = strings.ReplaceAll(name, "/", "-")
	return func(p *process) (step, error) {
		catalog := service.Open(&slowOwner{Node: p.Node}, service.Config{Logger: slog.New(slog.DiscardHandler)})
		p.atExit(func() { _ = catalog.Close() }) // the node is closed, so nothing can be deregistered
		passing := service.Check{Probe: func(context.Context) error { return nil }}
		if _, err := catalog.Register(p.ctx, service.Instance{Name: name, Addr: ":8080", Tags: []string{p.Name(), "stable"}}, passing); err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			wasListed := false
			for own, err := range catalog.Watch(ctx, name, service.Tag(p.Name())) {
				if err != nil {
					return err
				}
				p.check("listed", len(own) == 1 || !wasListed || p.stopping(), "%s has the instances %v", p.Name(), own)
				wasListed = len(own) == 1
			}
			return nil
		})
		return func(ctx context.Context, c *call) error {
			canary, err := catalog.Register(ctx, service.Instance{Name: name, Addr: fmt.Sprint(":", 10000+c.began), Tags: []string{c.id}})
			if err != nil {
				return err
			}
			if err = cmp.Or(pause(ctx, workTime), p.frees(canary.Drain(ctx, "shutting down")), pause(ctx, workTime)); err == nil {
				checkDrained(ctx, p, catalog, name, c.id)
			}
			if err := errors.Join(err, p.frees(canary.Close(ctx))); err != nil {
				return err
			}
			all, err := catalog.Lookup(ctx, name, service.Tag("stable"))
			return cmp.Or(err, want(len(all) == 2, "healthy instances: %+v", all))
		}, nil
	}
}

// maxDrainLag is how long a caller that reaches a quorum may list a drained instance during transient faults.
// "Faults" in docs/guides/services.md allows seconds.
const maxDrainLag = 10 * time.Second

// checkDrained checks that the caller no longer lists the drained instance with this tag.
func checkDrained(ctx context.Context, p *process, catalog *service.Catalog, name, tag string) {
	began := time.Now()
	connected := began
	left, err := catalog.Lookup(ctx, name, service.Tag(tag))

	for err == nil && len(left) > 0 && p.disturbed.Load() && time.Since(connected) < maxDrainLag {
		if !reachesQuorum(p) { // lists stay as they are without one
			connected = time.Now()
		}
		if err = pause(p.ctx, workTime); err == nil {
			left, err = catalog.Lookup(p.ctx, name, service.Tag(tag))
		}
	}

	p.check("drained", err != nil || len(left) == 0, "still listed after %v: %+v", time.Since(began), left)
}

// reachesQuorum reports whether a linearizable read returns in time. It allows for the slowest disk of the transient faults.
func reachesQuorum(p *process) bool {
	ctx, cancel := context.WithTimeout(p.ctx, 5*time.Second)
	defer cancel()

	_, err := p.KV("").Get(ctx, "absent")
	return err == nil || errors.Is(err, kv.ErrNotFound)
}

// A slowOwner takes a moment to replace a lost session. Otherwise retry timers would decide
// whether callers learn of the loss before the instances are registered again.
type slowOwner struct {
	*node.Node
	opened atomic.Bool
}

func (o *slowOwner) Session(ctx context.Context, ttl time.Duration, opts ...session.Option) (*session.Session, error) {
	s, err := o.Node.Session(ctx, ttl, opts...)
	if err == nil && o.opened.Swap(true) {
		_ = pause(ctx, 3*time.Second) // the session is open either way
	}
	return s, err
}
