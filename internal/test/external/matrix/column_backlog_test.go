package matrix

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() { column(condition{name: "backlog", run: workUnderBacklog}) }

// workUnderBacklog runs the workload while another tenant's fan-out keeps the memory full. Meanwhile a
// node restarts, and the row begins a second name. Then the fan-out stops, and its tasks must finish although
// nobody deletes anything or raises the limit.
func workUnderBacklog(c *cell) {
	c.startAll()
	f := newFanOut(c)
	c.warmUp()

	c.evicting.Store(true)
	c.allow(refusals...)
	if c.feature.whenFull == waits {
		c.allow(timeouts...)
	}
	f.start()

	accepted := slices.DeleteFunc(c.due(), func(e expectation) bool { return e.promise != c.feature.drains })
	c.addNames(1)
	c.restart(c.b)
	checkWhileFull(c)
	for promise, err := range c.unmet(accepted, time.Minute) {
		c.check("drains", false, "%s: %v", promise, err)
	}

	c.work(0)
	f.drain()
}

// checkWhileFull waits until a new step of each process has had the outcome that the row declares.
func checkWhileFull(c *cell) {
	outcome := c.feature.whenFull
	if outcome == waits {
		c.work(callTimeout)
		return
	}

	since, deadline := c.stamp(), time.Now().Add(patience)
	for _, h := range c.apps() {
		for i, p := range h.processes {
			newName := i > 0
			mayBeRefused := outcome == isRefused || (outcome == updates && newName)
			err := poll(deadline, func() error {
				if mayBeRefused && p.refusedSince(since) {
					return nil
				}
				return p.succeededSince(since)
			})
			c.check("when-full", err == nil, "%v", err)
		}
	}
}

// A fanOut is a handler that submits tasks for as long as the cluster takes them.
type fanOut struct {
	*cell
	campaigns, mail *workqueue.Queue[[]byte]
	stop            release
	submitted       int // read it only after stop
}

// newFanOut sets the lowest memory limit, and uses most of it for keys, which are cheaper than tasks.
func newFanOut(c *cell) *fanOut {
	add := addKey(kv.MaxValue)
	for i := range 38 {
		c.must(errOf(add(c.ctx(), c.core.node, fmt.Sprint("ballast/", i))))
	}
	c.must(c.admin().SetLimit(c.ctx(), node.LimitMemoryBytes, 64<<20))

	open := func(name string) *workqueue.Queue[[]byte] {
		q, err := workqueue.Open[[]byte](c.core.node, name, workqueue.Config{Timeout: time.Hour})
		c.must(err)
		return q
	}
	return &fanOut{cell: c, campaigns: open("ballast/campaigns"), mail: open("ballast/mail")}
}

// start returns when the memory is full. From then on the handler takes whatever the workload frees.
func (f *fanOut) start() {
	f.must(errOf(f.campaigns.Submit(f.ctx(), nil)))
	filled := make(chan error, 1)
	f.stop = f.handle(f.campaigns, func(ctx context.Context, _ *workqueue.Task[[]byte]) error {
		filled <- f.fill(ctx, 256<<10)
		for pause(ctx, period/2) == nil {
			err := f.fill(ctx, 1)
			f.check("errors", err == nil || ctx.Err() != nil, "the fan-out: %v", err)
		}
		return nil
	})
	f.must(<-filled)
}

// fill submits ever smaller tasks until one of a single byte is refused.
func (f *fanOut) fill(ctx context.Context, size int) error {
	for size > 0 {
		switch _, err := f.mail.Submit(ctx, make([]byte, size)); {
		case err == nil:
			f.submitted++
		case refusedBy(err, node.LimitMemoryBytes):
			size /= 4
		default:
			return err
		}
	}
	return nil
}

// drain stops the fan-out and starts its workers. Each task must store a result before it frees its own memory.
func (f *fanOut) drain() {
	f.must(f.stop(f.ctx()))
	stop := f.handle(f.mail, func(ctx context.Context, t *workqueue.Task[[]byte]) error {
		_, _, err := once.Do(ctx, f.core.node, "ballast/"+string(t.ID), func(context.Context, lock.Token) ([]byte, error) {
			return make([]byte, 2000), nil
		})
		return err
	})

	err := poll(time.Now().Add(patience), func() error {
		stats, err := f.mail.Stats(f.ctx())
		return cmp.Or(err, want(stats.Succeeded >= f.submitted, "%d of the fan-out's %d tasks are done", stats.Succeeded, f.submitted))
	})
	f.check("drains", err == nil, "%v", err)
	f.must(stop(f.ctx()))
}

func (f *fanOut) handle(q *workqueue.Queue[[]byte], h workqueue.Handler[[]byte]) release {
	stop, err := keepCalling(f.core.ctx, func(ctx context.Context) error {
		return q.Handle(ctx, h, workqueue.Workers{N: 1, Drain: time.Millisecond})
	})
	f.must(err)
	return stop
}
