package workqueue

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/hooks"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/recorder"
	"github.com/clatter-go/clatter/internal/version"
)

// beginSubmit calls the Submit hooks for n tasks. The result's Carry is empty if it cannot travel
// with them.
func (x *executor) beginSubmit(ctx context.Context, n int) (context.Context, hooks.Submit) {
	e := x.env
	if !e.hooks.Submits() {
		return ctx, hooks.Submit{}
	}
	ctx, s := e.hooks.Submit(ctx, x.queue, n)
	if s.Carry != "" && (len(s.Carry) > observe.MaxCarry || !x.carries(ctx)) {
		s.Carry = ""
		x.metrics.CarryDropped(uint64(n))
	}
	return ctx, s
}

// carries reports whether the cluster's version lets tasks have a carry. It asks only if this node
// has not heard the version yet, and never for a volatile queue, whose Submit does not block.
func (x *executor) carries(ctx context.Context) bool {
	e := x.env
	v := e.hooks.Version()
	if v == 0 && x.cfg.durable {
		// After another error the submit fails too, or else the state machine decides.
		return !errors.Is(e.requireSecond(ctx), consensus.ErrVersion)
	}
	return v >= version.Second
}

func firstID(ids []TaskID) string {
	if len(ids) == 0 {
		return ""
	}
	return string(ids[0])
}

// sendTicks is send between the Submit hooks. They hear [ErrDuplicate] if the cluster does not take
// the ticks, as when another node was first.
func (t *timetable) sendTicks(ctx context.Context, c *machine.Cron) (machine.Result, error) {
	d := t.durable
	if len(c.Tasks) == 0 || !d.engine.hooks.Submits() {
		return t.send(ctx, c)
	}
	ctx, observed := d.beginSubmit(ctx, len(c.Tasks))
	for i := range c.Tasks {
		c.Tasks[i].Carry = observed.Carry
	}
	res, err := t.send(ctx, c)
	var a machine.CronAnswer
	switch {
	case err == nil && res.Code == machine.Conflict:
		observed.End("", ErrDuplicate)
	case err == nil && machine.Decode(res.Body, &a) == nil && len(a.IDs) > 0:
		observed.End(string(durableID(a.IDs[0])), nil)
	default:
		observed.End("", err)
	}
	return res, err
}

// attempt is an attempt that metrics or hooks observe. Nothing observes the zero attempt.
type attempt struct {
	metrics *recorder.Queue // nil unless it is timed
	began   time.Time
	weight  uint64
	hooks   hooks.Attempt
	hooked  bool
}

// volatileSample is the number of volatile tasks of which one is timed. Reading the clock twice
// costs as much as the rest of a brief task.
const volatileSample = 64

// sampled picks one number out of every volatileSample. Its position moves from one run of numbers to
// the next, so that a periodic workload does not bias the sample.
func sampled(number uint64) bool {
	n := number - 1
	return (n+n/volatileSample)%volatileSample == 0
}

// begin reports the beginning of an attempt and returns the handler's context. A hook may take longer
// than the claim lasts: then the error is the cause, and the handler must not start.
func (a *attempt) begin(ctx context.Context, x *executor, j *job) (_ context.Context, err error) {
	e := x.env
	if e.hooks.Attempts() {
		t := observe.Task{Queue: x.queue, ID: string(j.id), Attempt: int(j.attempt), Stolen: j.owner.stolen(), Submitted: time.Unix(0, j.submitted)}
		ctx, a.hooks = e.hooks.Attempt(ctx, t, j.carry)
		if a.hooked = true; ctx.Err() != nil {
			err = context.Cause(ctx)
		}
	}
	if x.metrics != nil && (x.cfg.durable || sampled(j.number)) {
		a.measure(x, j)
	}
	return ctx, err
}

func (a *attempt) measure(x *executor, j *job) {
	a.metrics, a.began, a.weight = x.metrics, time.Now(), 1
	if !x.cfg.durable {
		a.weight = volatileSample
	}
	if j.attempt == 1 {
		a.metrics.Started(time.Duration(a.began.UnixNano()-j.submitted), a.weight)
	}
}

// end reports the end of the attempt. Only the first call has an effect.
func (a *attempt) end(err error) {
	if a.metrics != nil || a.hooked {
		a.report(err)
	}
}

func (a *attempt) report(err error) {
	ended := *a
	*a = attempt{}
	if ended.metrics != nil {
		ended.metrics.Ran(time.Since(ended.began), ended.weight)
	}
	ended.hooks.End(err)
}

// endLost is end for a caller that must not block.
func (a attempt) endLost(e *env, cause error) {
	if !a.hooked {
		a.end(cause)
		return
	}
	e.hooks.Background(func() { a.end(cause) })
}
