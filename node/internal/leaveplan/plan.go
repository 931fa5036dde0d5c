// Package leaveplan divides the time that a node has for leaving into stages.
//
// node.Run waits up to 40% of LeaveTimeout for its functions, and calls Leave with the rest. Leave keeps a
// reserve for its last steps: the second half of its time, or the last 10 s if that is less. Both first set
// aside the time for a final backup. Each step then has a latest moment:
//
//   - At the start of the reserve, handlers, reservations and the API's tasks are told to stop, and then
//     leaders and other holders. Without a deadline, handlers are told after Workers.Drain, and
//     reservations and the API's tasks after 30 s.
//   - After half of the time, functions under Do are told to stop, but not before the handlers. Without a
//     deadline, they are told after 10 s.
//   - At 50% of the reserve, API sessions end. Without a deadline, they end after 35 s.
//   - At 65% of the reserve, tasks, locks, leaderships and sessions are released. Without a deadline, that
//     happens when all functions have returned, and the other holders have unlocked or had a second to stop.
//   - At 85% of the reserve, the node stops waiting for its vote to move. "Changes of voters" in
//     docs/reference/nodes.md says what happens then, and how long it waits without a deadline.
package leaveplan

import (
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node/internal/attach"
)

const (
	// maxReserve is the most that Leave keeps of its ctx for the stages after Interrupt.
	maxReserve = 10 * time.Second

	// CancelGrace is how long Leave goes on after its ctx was cancelled. Holders have a second to stop
	// before GiveUp.
	CancelGrace = 2 * time.Second

	// defaultGrace is how long functions under Do may go on if Leave has no deadline. Some of them
	// return only when they are told to.
	defaultGrace = 10 * time.Second

	// OverdueAfter is how long holds that nobody uses wait for functions that were told to stop.
	OverdueAfter = 5 * time.Second

	// defaultLastCall is when callers of the API must have stopped if Leave has no deadline.
	// Reservations are then interrupted after 30 s.
	defaultLastCall = 30*time.Second + OverdueAfter
)

// Stage is a moment at which Leave stops waiting for something.
type Stage int

// The stages, in order.
const (
	Interrupt Stage = iota // task handlers are told to stop, and so are functions under Do unless their grace ends earlier
	LastCall               // so are the holders of what was acquired during Leave
	GiveUp                 // functions that still run are not waited for any longer
	Release                // nor is the release of tasks and holds
	HandOver               // nor is the vote; the rest is for gossip
	End
	stages
)

// stageAt is when each stage begins, as a part of the reserve.
var stageAt = [stages]float64{0, 0.5, 0.65, 0.75, 0.85, 1}

// Plan divides the time of a Leave, so that no step can use all of it. Each stage has a
// context that ends when the stage begins.
type Plan struct {
	Until  [stages]context.Context
	cancel [stages]context.CancelCauseFunc

	graceFor time.Duration // how long functions under Do may go on

	mu       sync.Mutex // guards what follows
	cleanups []func()
	stopped  bool
}

// New places the stages in the second half of the time until the deadline of ctx, or in
// its last 10 s. Without a deadline they begin only after Hurry. forBackup says how much earlier all
// stages but the last must begin.
func New(ctx context.Context, forBackup func(total time.Duration) time.Duration) *Plan {
	p := &Plan{}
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
			if s == End {
				at = deadline
			}
			var cancel context.CancelFunc
			base, cancel = context.WithDeadline(base, at)
			p.cleanups = append(p.cleanups, cancel)
		}
		p.Until[s], p.cancel[s] = context.WithCancelCause(base)
	}
	return p
}

// Grace returns a context that ends when functions under Do have to stop. With a deadline that is
// at half time: Leave cannot tell a function that needs time to finish from one that needs time to
// stop once it is told to.
func (p *Plan) Grace() (context.Context, context.CancelFunc) {
	return context.WithTimeout(p.Until[Interrupt], p.graceFor)
}

// ForParts returns the stages that the node's parts follow.
func (p *Plan) ForParts() (attach.Plan, context.CancelFunc) {
	lastCall, stop := p.Until[LastCall], context.CancelFunc(func() {})
	if _, limited := lastCall.Deadline(); !limited {
		lastCall, stop = context.WithTimeout(lastCall, defaultLastCall)
	}
	return attach.Plan{Interrupt: p.Until[Interrupt], LastCall: lastCall, GiveUp: p.Until[GiveUp]}, stop
}

func part(reserve time.Duration, s Stage) time.Duration {
	return time.Duration(float64(reserve) * stageAt[s])
}

// Hurry has all stages begin within d. It never delays one.
func (p *Plan) Hurry(d time.Duration, cause error) {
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

// Stop ends all stages and timers.
func (p *Plan) Stop() {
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
