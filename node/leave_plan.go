package node

import (
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node/internal/attach"
)

const (
	// maxReserve is the most that Leave keeps of its ctx for the stages after stageInterrupt.
	maxReserve = 10 * time.Second

	// cancelGrace is how long Leave goes on after its ctx was cancelled.
	cancelGrace = time.Second

	// defaultGrace is how long functions under Do may go on if Leave has no deadline. Some of them
	// return only when they are told to.
	defaultGrace = 10 * time.Second

	// overdueAfter is how long holds that nobody uses wait for functions that were told to stop.
	overdueAfter = 5 * time.Second

	// defaultLastCall is when callers of the API must have stopped if Leave has no deadline.
	// Reservations are then interrupted after 30 s.
	defaultLastCall = 30*time.Second + overdueAfter
)

// stage is a moment at which Leave stops waiting for something.
type stage int

const (
	stageInterrupt stage = iota // task handlers are told to stop, and so are functions under Do unless their grace ends earlier
	stageLastCall               // so are the holders of what was acquired during Leave
	stageGiveUp                 // functions that still run are not waited for any longer
	stageRelease                // nor is the release of tasks and holds
	stageHandOver               // nor is the vote; the rest is for gossip
	stageEnd
	stages
)

// stageAt is when each stage begins, as a part of the reserve.
var stageAt = [stages]float64{0, 0.5, 0.65, 0.75, 0.85, 1}

// leavePlan divides the time of a Leave, so that no step can use all of it. Each stage has a
// context that ends when the stage begins.
type leavePlan struct {
	ctx    [stages]context.Context
	cancel [stages]context.CancelCauseFunc

	graceFor time.Duration // how long functions under Do may go on

	mu       sync.Mutex // guards what follows
	cleanups []func()
	stopped  bool
}

// newLeavePlan places the stages in the second half of the time until the deadline of ctx, or in
// its last 10 s. Without a deadline they begin only after hurry. forBackup says how much earlier all
// stages but the last must begin.
func newLeavePlan(ctx context.Context, forBackup func(total time.Duration) time.Duration) *leavePlan {
	p := &leavePlan{}
	deadline, limited := ctx.Deadline()
	handedOver := deadline.Add(-forBackup(time.Until(deadline)))
	reserve := min(time.Until(handedOver)/2, maxReserve)
	p.graceFor = defaultGrace
	if limited {
		p.graceFor = time.Until(handedOver) / 2
	}
	for s := range stages {
		base := context.WithoutCancel(ctx)
		if limited && ctx.Err() == nil {
			at := handedOver.Add(part(reserve, s) - reserve)
			if s == stageEnd {
				at = deadline
			}
			var cancel context.CancelFunc
			base, cancel = context.WithDeadline(base, at)
			p.cleanups = append(p.cleanups, cancel)
		}
		p.ctx[s], p.cancel[s] = context.WithCancelCause(base)
	}
	return p
}

// grace returns a context that ends when functions under Do have to stop. With a deadline that is
// at half time: Leave cannot tell a function that needs time to finish from one that needs time to
// stop once it is told to.
func (p *leavePlan) grace() (context.Context, context.CancelFunc) {
	return context.WithTimeout(p.ctx[stageInterrupt], p.graceFor)
}

// forParts returns the stages that the node's parts follow.
func (p *leavePlan) forParts() (attach.Plan, context.CancelFunc) {
	lastCall, stop := p.ctx[stageLastCall], context.CancelFunc(func() {})
	if _, limited := lastCall.Deadline(); !limited {
		lastCall, stop = context.WithTimeout(lastCall, defaultLastCall)
	}
	return attach.Plan{Interrupt: p.ctx[stageInterrupt], LastCall: lastCall, GiveUp: p.ctx[stageGiveUp]}, stop
}

func part(reserve time.Duration, s stage) time.Duration {
	return time.Duration(float64(reserve) * stageAt[s])
}

// hurry has all stages begin within d. It never delays one.
func (p *leavePlan) hurry(d time.Duration, cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return
	}
	for s := range stages {
		timer := time.AfterFunc(part(d, s), func() { p.cancel[s](cause) })
		p.cleanups = append(p.cleanups, func() { timer.Stop() })
	}
}

// stop ends all stages and timers.
func (p *leavePlan) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
	for s := range stages {
		p.cancel[s](nil)
	}
	for _, cleanup := range p.cleanups {
		cleanup()
	}
}
