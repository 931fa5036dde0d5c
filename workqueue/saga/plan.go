package saga

import (
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/wire"
)

// plan holds a run's deadline, waits and signals. They matter only while it goes forward.
type plan struct {
	Deadline time.Time         `msgpack:"deadline,omitempty"`
	Waits    uint64            `msgpack:"waits,omitempty"`   // bit i: step i waits before its Do
	Takes    uint64            `msgpack:"takes,omitempty"`   // bit i: step i takes a signal
	Signals  map[string]string `msgpack:"signals,omitempty"` // by step
	Stage    stage             `msgpack:"stage,omitempty"`
	Due      time.Time         `msgpack:"due,omitempty"` // when the current step's wait ends; zero: only with a signal

	// Records of release 9b500a6 lack these. Their signals count as sent in time, and optional.
	Requires uint64           `msgpack:"requires,omitempty"` // bit i: step i fails without its signal
	Arrived  map[string]int64 `msgpack:"arrived,omitempty"`  // when early signals did, by step, in Unix nanoseconds
}

// stage says how far the wait of the current step has come.
type stage uint8

const (
	beforeWait stage = iota
	inWait
	afterWait
)

// Release 4f9c7cb knows no plan, and drops unknown fields whenever it rewrites a record. So a run
// that goes forward under a plan is stored with two changes:
//
//   - The name of its last step ends in planMark, which no real name can. Workers of that release
//     lack this step, and leave the run to others.
//   - The plan is in CauseStep, which that release preserves and ignores until the run turns back.
//
// Its nodes can still read, abort, redrive and undo such a run.
const planMark = "\t(needs a newer clatter)"

// encode returns the stored form of r.
func (r *record) encode() ([]byte, error) {
	if r.plan.Waits == 0 && r.plan.Deadline.IsZero() {
		return wire.Marshal(r)
	}
	encoded, err := wire.Marshal(&r.plan)
	if err != nil {
		return nil, err
	}
	stored := *r
	if r.Undo || r.finished() {
		stored.PastPlan = encoded
	} else {
		stored.CauseStep, stored.Steps = string(encoded), slices.Clone(r.Steps)
		stored.Steps[len(r.Steps)-1] += planMark
	}
	return wire.Marshal(&stored)
}

// decodePlan reverses the changes of encode.
func (r *record) decodePlan() error {
	last, marked := strings.CutSuffix(r.Steps[len(r.Steps)-1], planMark)
	encoded := r.PastPlan
	if marked && !r.Undo {
		encoded, r.CauseStep = []byte(r.CauseStep), ""
	}
	r.Steps[len(r.Steps)-1], r.CauseStep, r.PastPlan = last, strings.TrimSuffix(r.CauseStep, planMark), nil
	if len(encoded) == 0 {
		return nil
	}
	return wire.Unmarshal(encoded, &r.plan)
}

// deadline returns the run's deadline, if it has one that still applies.
func (r *record) deadline() (time.Time, bool) {
	return r.plan.Deadline, r.canAbort() && !r.plan.Deadline.IsZero()
}

// expire turns the run back if its deadline has passed.
func (r *record) expire(now time.Time) bool {
	if deadline, ok := r.deadline(); !ok || now.Before(deadline) {
		return false
	}
	cause := ErrDeadline.Error()
	if r.Err != "" {
		cause = clip(cause+"; the last error was: "+r.Err, maxText)
	}
	r.turnBack(cause)
	return true
}

// expectWait records that step i waits, and whether it takes or requires a signal.
func (p *plan) expectWait(i int, signal SignalMode) {
	p.Waits |= 1 << i
	if signal != NoSignal {
		p.Takes |= 1 << i
	}
	p.Requires &^= 1 << i
	if signal == SignalRequired {
		p.Requires |= 1 << i
	}
}

// waitEnded reports whether the time of the current wait is over, although no worker has recorded that.
func (p *plan) waitEnded(now time.Time) bool { return p.Stage == inWait && reached(p.Due, now) }

// reached reports whether a time is set, and not after now.
func reached(t, now time.Time) bool { return !t.IsZero() && !now.Before(t) }

// overdue says why the next worker will turn the run back, or is empty. A control must not act on the
// position of such a run, or its outcome would depend on when a worker is free.
func (r *record) overdue(now time.Time) string {
	if r.Stuck || !r.canAbort() {
		return ""
	}
	if reached(r.plan.Deadline, now) {
		return ErrDeadline.Error()
	}
	if r.plan.waitEnded(now) && r.plan.Requires&(1<<r.At) != 0 && r.takesSignal(r.At) {
		return noSignalInTime
	}
	return ""
}

const noSignalInTime = "no signal arrived in time"

// takesSignal reports whether step i can still be sent its signal.
func (r *record) takesSignal(i int) bool {
	_, sent := r.plan.Signals[r.Steps[i]]
	return r.plan.Takes&(1<<i) != 0 && !sent && !r.Undo && (i > r.At || (i == r.At && r.plan.Stage != afterWait))
}

// awaitsSignal reports whether the run has reached a step that has not got its signal.
func (r *record) awaitsSignal() bool { return !r.finished() && r.takesSignal(r.At) }

// waitsUntil returns the end of the current wait or long pause, or the zero time.
func (r *record) waitsUntil() time.Time {
	if r.plan.Stage == inWait {
		return r.plan.Due
	}
	return r.PausedUntil
}

// parked reports whether the run's task may sleep for longer than maxBackoff. No call is then in
// progress, because a worker commits the end of the wait first.
func (r *record) parked() bool { return r.plan.Stage == inWait || !r.PausedUntil.IsZero() }
