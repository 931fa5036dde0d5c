package voter

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/timing"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	// tickSpacing lets schedules that fall due, or are stored, at about the same time share a command.
	tickSpacing = 20 * time.Millisecond
	// tickRetry is the pause while the leader takes no commands.
	tickRetry = 250 * time.Millisecond
	// longestNap bounds how late a step of the wall clock is noticed, since timers do not follow it.
	longestNap = 10 * time.Second
	// rewindPatience is how long a leader's clock must stay far behind a schedule before that is rewound, which can
	// repeat ticks. A machine that has just started may not have set its clock yet.
	rewindPatience = time.Minute
)

// cronAlarm tells the leader's cronTicker of a stored schedule that is due earlier than it expects.
type cronAlarm struct {
	bell wait.Signal
	at   atomic.Int64 // the earliest due time of the applied state, in Unix ns; math.MaxInt64 is never
}

// set is called with the machine's NextCronDue after each change of the state.
func (c *cronAlarm) set(at int64, some bool) {
	if !some {
		at = math.MaxInt64
	}
	if at < c.at.Swap(at) {
		c.bell.Notify()
	}
}

// cronTicker proposes the ticks of all stored schedules during one term of leadership, one command at a time. What
// must outlast the term is in the state: a new leader has applied every earlier command before it starts.
type cronTicker struct {
	voter  *Voter
	office *office

	behindSince time.Time    // since when the clock is far behind a schedule; zero while it is not
	warnings    throttle.Log // keyed by queue
}

// tickCrons runs a cronTicker in each term that this replica leads.
func (v *Voter) tickCrons(ctx context.Context) {
	for ctx.Err() == nil {
		changed := v.host.Changed()
		if o := v.office(); o != nil {
			(&cronTicker{voter: v, office: o}).run(ctx)
			continue
		}
		wait.Await(ctx, wait.Forever, changed, nil)
	}
}

func (t *cronTicker) run(ctx context.Context) {
	v := t.voter
	for ctx.Err() == nil && v.office() == t.office {
		batch := t.plan(time.Now())
		switch {
		case len(batch.Crons) == 0:
			wait.Await(ctx, t.nap(), v.cronAlarm.bell, t.office.over)
		// The loop takes the leader's own commands even then, but these submit tasks.
		case v.closed() || v.Unseeded() || !t.commit(ctx, &batch):
			wait.Await(ctx, tickRetry, nil, t.office.over)
		case len(batch.Crons) < timing.BatchTasks:
			wait.Await(ctx, tickSpacing, nil, t.office.over)
		}
	}
}

// nap returns how long nothing is due.
func (t *cronTicker) nap() time.Duration {
	at := t.voter.cronAlarm.at.Load()
	if at == math.MaxInt64 {
		return wait.Forever
	}
	return min(max(time.Until(time.Unix(0, at)), time.Millisecond), longestNap)
}

// plan returns the command that is to be proposed now, which may be empty.
func (t *cronTicker) plan(now time.Time) command.TickCrons {
	due, ahead := t.read(now.UnixNano())
	log := t.voter.cfg.Logger
	switch {
	case len(ahead) == 0:
		t.behindSince = time.Time{}
	case t.behindSince.IsZero():
		t.behindSince = now
		log.Warn("consensus: a stored schedule is ahead of the leader's clock, and continues from the present in a minute, "+
			"so ticks can run again; check the clocks of the voters", "queue", ahead[0].Queue, "schedule", ahead[0].Name)
	case now.Sub(t.behindSince) >= rewindPatience:
		return timing.Rewind(ahead)
	}

	batch := timing.Batch(due, now)
	for i := range batch.Crons {
		if c := &batch.Crons[i]; c.Unreadable {
			t.warn(c.Queue, c.Name, fmt.Sprintf("the leader cannot read %q; update its time zone database", due[i].Schedule))
		}
	}
	return batch
}

func (t *cronTicker) read(wall int64) (due, ahead []command.DueCron) {
	v := t.voter
	v.mu.RLock()
	defer v.mu.RUnlock()
	if v.machine.Err() != nil {
		return nil, nil
	}
	v.cronAlarm.set(v.machine.NextCronDue()) // the state may be from a snapshot
	return v.machine.DueCrons(wall, timing.BatchTasks), v.machine.CronsAhead(wall, timing.BatchTasks)
}

// commit proposes a command, and reports whether it was applied.
func (t *cronTicker) commit(ctx context.Context, batch *command.TickCrons) bool {
	answered := make(resultSink, 1)
	cmd := command.Cmd{Op: command.OpTickCrons, Body: command.Encode(batch)}
	if !t.voter.propose(protocol.Proposal{Sink: answered, Op: cmd.Op, Cmd: cmd.Encode()}) {
		return false
	}

	var result *command.Result
	select {
	case result = <-answered:
	case <-t.office.over:
	case <-ctx.Done():
	}
	if result == nil || result.Code != command.OK {
		return false
	}
	answer, err := batch.Answer(result)
	if err != nil {
		return false
	}
	for _, r := range answer.Refusals {
		t.warn(r.Queue, r.Name, fmt.Sprintf("at most %d %s", r.Result.N, r.Result.Exhausted()))
	}
	return true
}

func (t *cronTicker) warn(queue, schedule, cause string) {
	if t.warnings.Allow(queue, time.Minute) {
		t.voter.cfg.Logger.Warn("consensus: the tick of a stored schedule could not be submitted yet",
			"queue", queue, "schedule", schedule, "err", cause)
	}
}

// resultSink receives the result of one command, or nil if it has none. It must have a buffer.
type resultSink chan *command.Result

func (s resultSink) Answer(_ uint64, _ protocol.Verdict, r *command.Result) {
	if r != nil {
		r = new(*r)
		r.Body = slices.Clone(r.Body)
	}
	select {
	case s <- r:
	default:
	}
}

func (resultSink) Event(*command.Event) {}
func (resultSink) Flush()               {}
