package workqueue

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/machine"
)

// Cron makes a task of each tick of a schedule, exactly one in the whole cluster, however many
// nodes call it: the ledger has the last tick taken. It registers the schedule and returns;
// from then on this node submits what is due until it is left or closed, or the schedule is
// removed with [Queue.RemoveCron]. Every node that is to stand in for the others calls it, with the
// same arguments: while several run different schedules under one name the ticks of all count.
// The first tick is the first one after the first registration.
//
// mk makes the payload. It may be called on several nodes and more than once for a tick, so it
// must do nothing else. If it panics or ends its goroutine, or its payload cannot be encoded, this
// node leaves the tick to others, and under [RunAll] waits for 3 s with the later ones, because ticks
// are taken in order. opts hold for each task: with OrderKey(name) a task waits for the one before,
// with Unique(name, 0) it is left out if that has not ended. At, Delay, Deadline, After and OnceKey name
// one time or one call: they are an [*InvalidError], as is a schedule that has no tick to come.
//
// The leader's time of day counts, not that of the nodes. ctx bounds the registration: when it ends
// the call may simply be made again. Durable queues only.
func (q *Queue[T]) Cron(ctx context.Context, name string, s Schedule, mk func(tick time.Time) T, c CatchUp, opts ...TaskOption) error {
	d, err := q.durable("cron")
	if err != nil {
		return err
	}
	if err := q.checkCron(name, s, mk == nil, c, opts); err != nil {
		return q.failed(fmt.Sprintf("cron %s of", display.Quote(name)), err)
	}
	opts = slices.Clone(opts) // they outlive the call
	t := &timetable{
		durable: d, name: name, schedule: sane{s}, catchUp: c,
		make: func(tick time.Time) (s spec, err error) {
			if failed := apart(func() { s, err = q.spec(mk(tick), nil, opts) }); failed != nil {
				err = fmt.Errorf("the function that makes its payload %w", failed)
			}
			return s, err
		},
	}
	if err = d.settings(ctx, false); err == nil {
		err = t.register(ctx)
	}
	// To ask for that one command would leave a schedule that nobody runs.
	if u, ok := errors.AsType[*consensus.UnknownError](err); ok {
		err = consensus.NewUnknownError(u.Unwrap(), func(ctx context.Context) (any, error) { return nil, q.Cron(ctx, name, s, mk, c, opts...) })
	}
	if err != nil {
		return q.failed(fmt.Sprintf("cron %s of", display.Quote(name)), err)
	}
	if !d.run(t) {
		return q.failed(fmt.Sprintf("cron %s of", display.Quote(name)), consensus.ErrClosed)
	}
	return nil
}

// checkCron tries the options on an empty payload. A mistake in them would otherwise be found at
// the first tick, when nobody is left to be told.
func (q *Queue[T]) checkCron(name string, s Schedule, mute bool, c CatchUp, opts []TaskOption) error {
	none, err := q.spec(*new(T), nil, opts)
	if err != nil {
		return err
	}
	switch {
	case s == nil:
		return invalid("Schedule", "is nil")
	case mute:
		return invalid("the function that makes payloads", "is nil")
	case c > RunAll:
		return invalid("CatchUp", "is %d, none of RunOnce, SkipMissed and RunAll", c)
	case !none.at.IsZero() || !none.deadline.IsZero() || none.alone() != nil || none.demands != nil && len(none.demands.after) > 0:
		return invalid("a schedule", "cannot have At, Delay, Deadline, After, InTx or OnceKey: they name one time or one call")
	}
	if err := (sane{s}).check(time.Now()); err != nil {
		return err
	}
	return checkText("schedule name", name)
}

// RemoveCron ends a schedule in the whole cluster: the nodes that run it hear so at its next
// tick, and a later Cron begins anew. Tasks that it has made stay. A schedule that nobody runs
// any more takes a place in the ledger until it is removed, of 10 000.
func (q *Queue[T]) RemoveCron(ctx context.Context, name string) error {
	d, err := q.durable("remove cron")
	if err != nil {
		return err
	}
	if err := checkText("schedule name", name); err != nil {
		return q.failed("remove cron of", err)
	}
	res, err := d.engine.ledger.Do(ctx, machine.OpCron, &machine.Cron{Queue: q.name, Name: name, Remove: true})
	session.OnRetry(err, func(res machine.Result) (any, error) { return nil, refused(res) })
	if err == nil {
		err = refused(res)
	}
	if err != nil {
		return q.failed(fmt.Sprintf("remove cron %s of", display.Quote(name)), err)
	}
	// Only now: a schedule that is still there needs this node, too.
	d.mu.Lock()
	defer d.mu.Unlock()
	if t := d.crons[name]; t != nil {
		t.stop(nil)
		delete(d.crons, name)
	}
	return nil
}

// timetable is a schedule that this node runs.
//
// All nodes that run it know its ticks, and the ledger takes each once. So that not all of them
// send each payload through the log, the one whose tick was taken last goes first; the others
// look a moment later, and stand in if it was not there.
type timetable struct {
	durable  *durable
	name     string
	schedule sane
	catchUp  CatchUp
	make     func(tick time.Time) (spec, error)
	ctx      context.Context // ends when another one replaces it, or it is removed
	stop     context.CancelCauseFunc

	// Of the goroutine that runs it.
	last  time.Time     // the last tick that was taken, or is left to others
	ahead time.Duration // of the leader's clock before ours
	asked time.Time     // when that was learnt
	first bool          // the last tick that was taken was ours
}

const (
	standIn    = 100 * time.Millisecond // after the tick, and up to as much again
	othersLook = 30                     // times standIn that the others have for a tick that this node cannot make
	clockLife  = time.Hour              // after it the leader's clock is asked for again, since clocks drift apart
	longNap    = time.Minute            // at most: timers stand still while the machine sleeps
)

// run runs the timetable in the place of an earlier one of that name.
func (d *durable) run(t *timetable) bool {
	t.ctx, t.stop = context.WithCancelCause(d.engine.ctx)
	d.mu.Lock()
	if d.crons == nil {
		d.crons = map[string]*timetable{}
	}
	old := d.crons[t.name]
	d.crons[t.name] = t
	d.mu.Unlock()
	if old != nil {
		old.stop(nil)
	}
	return d.engine.run(t.follow)
}

// send sends a command for the schedule and learns from its answer.
func (t *timetable) send(ctx context.Context, c *machine.Cron) (machine.Result, error) {
	c.Queue, c.Name, c.Schedule = t.durable.queue, t.name, t.schedule.String()
	res, err := t.durable.engine.ledger.Do(ctx, machine.OpCron, c)
	if err != nil {
		return res, err
	}
	// A Conflict is an answer, too: another node was quicker, and its tick is the last one now.
	if res.Code != machine.OK && res.Code != machine.Conflict {
		return res, refused(res)
	}
	var a machine.CronAnswer
	if err := machine.Decode(res.Body, &a); err != nil {
		return res, err
	}
	t.last, t.asked = time.Unix(0, a.Last).UTC(), time.Now()
	t.ahead = time.Unix(0, a.Now).Sub(t.asked)
	return res, nil
}

func (t *timetable) register(ctx context.Context) error {
	_, err := t.send(ctx, &machine.Cron{New: true})
	return err
}

func (t *timetable) now() time.Time { return time.Now().Add(t.ahead).UTC() }

// follow submits what is due until the schedule or the node ends.
func (t *timetable) follow() {
	defer t.stop(nil)
	var said time.Time
	for t.wait() {
		err := t.turn()
		if errors.Is(err, ErrNotFound) {
			t.durable.engine.log.Info("a schedule was removed", "queue", t.durable.queue, "schedule", t.name)
			return
		}
		if err != nil && t.ctx.Err() == nil {
			t.durable.engine.retries(&said, "the ticks of a schedule could not be submitted yet", err, "queue", t.durable.queue, "schedule", t.name)
			t.sleep(time.Second)
		}
	}
}

// turn does what is due now. An answer that is lost is not waited for: asked again, the ledger
// says which ticks it has.
func (t *timetable) turn() (err error) {
	switch {
	case time.Since(t.asked) > clockLife:
		ctx, cancel := context.WithTimeout(t.ctx, answerTime)
		defer cancel()
		_, err = t.send(ctx, &machine.Cron{})
	case t.due() != nil && (t.first || t.look()):
		ctx, cancel := context.WithTimeout(t.ctx, answerTime)
		defer cancel()
		err = t.submit(ctx)
	}
	return err
}

func (t *timetable) due() []time.Time { return t.catchUp.due(t.schedule, t.last, t.now()) }

// wait returns when a tick is due, or after a while; false: it is over.
func (t *timetable) wait() bool {
	nap := longNap
	if t.due() != nil {
		nap = 0
	} else if next := t.schedule.Next(t.now()); !next.IsZero() {
		nap = min(nap, next.Sub(t.now()))
	}
	return t.sleep(nap)
}

// sleep waits; false: the schedule has ended here, or the node is being left.
func (t *timetable) sleep(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-t.ctx.Done():
	case <-t.durable.engine.draining:
	}
	return false
}

// look gives the node that goes first its time, and returns whether there is still a tick to
// take then.
func (t *timetable) look() bool {
	if !t.sleep(standIn + rand.N(standIn)) {
		return false
	}
	// Without an answer the command will tell.
	return t.learn() != nil || t.due() != nil
}

// learn asks for the last tick that was taken.
func (t *timetable) learn() error {
	ctx, cancel := context.WithTimeout(t.ctx, time.Second)
	defer cancel()
	s, err := t.durable.stats(ctx)
	if err != nil {
		return err
	}
	for _, c := range s.Schedules {
		if c.Name == t.name && c.Last.After(t.last) {
			t.last = c.Last
		}
	}
	return nil
}

// leave leaves a tick to other nodes. Once a later one is taken nobody can take it any more, so
// under RunAll this node stands back until it is, or until nobody seems to be able to.
func (t *timetable) leave(tick time.Time) {
	t.first = false
	for looks := 0; t.catchUp == RunAll && looks < othersLook && t.last.Before(tick); {
		if !t.sleep(standIn) {
			return
		}
		// Without a quorum the others can do nothing either.
		if t.learn() == nil {
			looks++
		}
	}
	if t.last.Before(tick) {
		t.last = tick
	}
}

// submit makes tasks of the ticks that are due. What another node has submitted in between is
// no error.
func (t *timetable) submit(ctx context.Context) error {
	c := &machine.Cron{}
	size := 0
	now := time.Now()
	for _, tick := range t.due() {
		s, err := t.make(tick)
		if err != nil && len(c.Ticks) > 0 {
			break // those before it go first
		}
		if err != nil {
			t.durable.engine.log.Warn("a tick is left to other nodes", "queue", t.durable.queue, "schedule", t.name, "tick", tick, "err", err)
			t.leave(tick)
			return nil
		}
		// What does not fit one command goes with the next.
		if size += len(s.payload) + taskBytes; size > maxPayload && len(c.Ticks) > 0 {
			break
		}
		c.Ticks, c.Tasks = append(c.Ticks, uint64(tick.UnixNano())), append(c.Tasks, s.ledger(now))
	}
	res, err := t.send(ctx, c)
	t.first = err == nil && res.Code == machine.OK
	return err
}
