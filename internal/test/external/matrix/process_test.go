package matrix

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/site"
)

const (
	period      = 2 * time.Second
	workTime    = 700 * time.Millisecond // how long a handler or a critical section takes
	callTimeout = 19 * time.Second
)

// A process is the workload of one name during one start of one node. It is all that a row sees.
type process struct {
	backupDir string

	*node.Node
	*verdict
	ctx    context.Context // ends when the node has stopped
	boot   *boot
	remote func() *node.Node // a node of the other cluster, if the row has two
	random *rand.Rand        // only run uses it

	mu      sync.Mutex
	goodAt  int64 // the stamp at which the last successful step began
	fullAt  int64 // likewise for the last step that was refused for memory
	lastErr error
}

// A call is one run of a step.
type call struct {
	*process
	id    string // unique in the cell
	began int64
}

// run starts the program, and repeats its step until the node stops or quit ends.
func (p *process) run(quit context.Context, start program, offset time.Duration) {
	var next step
	for pause(quit, untilPhase(offset)) == nil {
		began := p.stamp()
		if next == nil {
			s, err := start(p)
			if err != nil {
				p.record(began, err)
				continue
			}
			next = s
		}
		ctx, cancel := context.WithTimeout(p.ctx, callTimeout)
		if p.abandoning.Load() {
			abandonAtRandom(p.random, cancel)
		}
		p.record(began, next(ctx, &call{p, strconv.FormatInt(began, 10), began}))
		cancel()
	}
}

func (p *process) record(began int64, err error) {
	if err != nil && !p.stopping() {
		p.check("errors", p.allows(err), "%s: %v", p.Name(), err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastErr = err; err == nil {
		p.goodAt = began
		p.successes.Add(1)
	} else if refusedBy(err, node.LimitMemoryBytes) {
		p.fullAt = began
	}
}

// refusedSince reports whether a step that began after the stamp was refused for memory.
func (p *process) refusedSince(stamp int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.fullAt > stamp
}

// succeededSince returns an error unless a step that began after the stamp has succeeded.
func (p *process) succeededSince(stamp int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return want(p.goodAt > stamp, "no step succeeds on %s; last error: %v", p.Name(), p.lastErr)
}

func (p *process) stopping() bool { return p.boot.stopped.Load() }

// serve runs a call that must last as long as the node. It repeats a call that returns early, so
// that the other promises are still tested.
func (p *process) serve(f func(context.Context) error) {
	p.loop(func(ctx context.Context) error {
		err := f(ctx)
		p.check("keeps-running", p.stopping(), "returned on %s: %v", p.Name(), err)
		return nil
	})
}

// loop runs a call that the manual puts into a retry loop.
func (p *process) loop(f func(context.Context) error) {
	p.boot.running.Go(func() {
		for again := true; again; again = pause(p.boot.stopping, time.Second) == nil {
			err := f(p.ctx)
			p.check("errors", err == nil || p.stopping() || p.allows(err), "%s: %v", p.Name(), err)
		}
	})
}

// atExit calls f when the node has stopped.
func (p *process) atExit(f func()) {
	p.boot.running.Go(func() {
		<-p.ctx.Done()
		f()
	})
}

// site returns the node's connection to a site.
func (p *process) site(name string) *site.Remote { return p.boot.sites().At(name) }

// frees checks and returns the result of a call that gives capacity back.
func (p *process) frees(err error) error {
	p.check("frees", !isAny(err, refusals), "%v", err)
	return err
}

// brief checks and returns the result of work that takes far less time than Leave has.
func (p *process) brief(err error) error {
	p.check("grace", err == nil || !p.stopping() || p.allows(context.DeadlineExceeded), "%v", err)
	return err
}

// underLease checks and returns the result of a call in a handler, or in a function under Do.
func (p *process) underLease(err error) error {
	p.check("drain-api", err == nil || !p.stopping() || p.allows(err) || p.mayRepeat(), "%v", err)
	return err
}

// eventually requires that test passes after the workload has ended, unless a restore may have undone the call.
func (c *call) eventually(promise string, test func(context.Context, *node.Node) error) {
	c.expect(expectation{promise, c.began, c.stamp(), test})
}

// undone reports whether a restore may have undone a part of the call so far.
func (c *call) undone() bool { return c.rolledBack(c.began, c.stamp()) }

// untilPhase returns the time until the clock is next at that offset within a period.
func untilPhase(offset time.Duration) time.Duration {
	return period - (time.Duration(time.Now().UnixNano())-offset)%period
}

// pause waits for d, or returns the cause of ctx.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(ctx)
}
