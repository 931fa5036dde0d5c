package saga

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

// Limits, checked before anything is sent.
const (
	MaxSteps  = 64       // steps of a saga
	MaxState  = 64 << 10 // bytes of a run's encoded state
	MaxName   = 240      // bytes of the name of a saga or a step
	MaxID     = 256      // bytes of a run's ID
	MaxSignal = 4 << 10  // bytes of a signal's value
)

const (
	defaultAttempts = 5
	defaultTimeout  = time.Minute
)

// Step is one action of a saga and its compensation.
//
// Do and Undo must return when ctx ends: the run waits for them. An error or a panic is a failed
// attempt, and the next one follows after up to 1 s, 2 s, 4 s and so on, at most 1 min. An attempt
// that was interrupted because its node left or lost the run does not count. As in a task's handler,
// workqueue.Snooze asks for another call without using an attempt, and workqueue.RetryAfter sets the
// pause after a failed one. workqueue.Dead is the same as [Fail].
type Step[T any] struct {
	Name     string                                            // unique in the saga, and stored with each run
	Do, Undo func(ctx context.Context, c Call, state *T) error // Undo may be nil, and so may the Do of a step that waits
	// Attempts is the limit for Do, and again for Undo; default 5, and see Config.RetryFor.
	// A refusal at a limit counts only if Attempts is 1.
	Attempts int
	Timeout  time.Duration // of an attempt; default 1 min, at least 1 ms
	Final    bool          // the point of no return; the first such step counts

	// A step can wait before its Do, without holding a worker: for a time, for a signal, or for
	// whichever comes first. The Final step cannot wait.
	Delay  time.Duration           // from when a worker reaches the step; at least 1 ms
	Until  func(state T) time.Time // in place of Delay; the zero time is like no Until
	Signal SignalMode              // see Saga.Signal
}

func (step Step[T]) waits() bool {
	return step.Delay > 0 || step.Until != nil || step.Signal != NoSignal
}

func (step Step[T]) retries(cfg Config) retries {
	if step.Attempts == 0 {
		return retries{defaultAttempts, cmp.Or(cfg.RetryFor, defaultRetryFor)}
	}
	return retries{step.Attempts, cfg.RetryFor}
}

func (step Step[T]) checkWait(what string) error {
	switch {
	case step.Signal > SignalOptional:
		return invalid(what, "has an unknown Signal mode (%d)", step.Signal)
	case step.Delay != 0 && step.Until != nil:
		return invalid(what, "has both Delay and Until")
	case step.Final && step.waits():
		return invalid(what, "is Final and waits, so the run could not be aborted meanwhile: wait in a step before it")
	}
	return checkDuration("the Delay of "+what, step.Delay, time.Millisecond)
}

// Call identifies one call of a step's Do or Undo.
type Call struct {
	// Key names the saga, the run and the step. It is equal in every attempt, and for Do and Undo.
	// It has at most 128 printable ASCII characters, so it fits an HTTP header.
	Key     string
	Undo    bool
	Attempt int // from 1; a call that is repeated after a crash has the same number

	Signaled bool   `json:",omitempty" msgpack:",omitempty"` // in a Do: the step has got its signal
	Signal   string `json:",omitempty" msgpack:",omitempty"` // the signal's value
}

const maxCallKey = 128

// callKey must never change: participants store its results.
func callKey(saga, id, step string) string {
	key := url.PathEscape(saga) + "/" + url.PathEscape(id) + "/" + url.PathEscape(step)
	if len(key) <= maxCallKey {
		return key
	}
	// PathEscape leaves no semicolon, so a shortened key equals no whole one.
	sum := sha256.Sum256([]byte(key))
	suffix := fmt.Sprintf(";%x", sum[:16])
	return key[:maxCallKey-len(suffix)] + suffix
}

func checkSteps[T any](steps []Step[T]) error {
	if len(steps) == 0 || len(steps) > MaxSteps {
		return invalid("the saga", "has %d steps, and needs 1 to %d", len(steps), MaxSteps)
	}
	seen := make(map[string]bool, len(steps))
	for i, s := range steps {
		if err := checkText(fmt.Sprintf("the name of step %d", i+1), s.Name, MaxName); err != nil {
			return err
		}
		what := "step " + display.Quote(s.Name)
		switch {
		case seen[s.Name]:
			return invalid(what, "is a duplicate: each step needs its own name")
		case s.Do == nil && !s.waits():
			return invalid(what, "has a nil Do function")
		case s.Attempts < 0:
			return invalid(what, "has negative Attempts (%d)", s.Attempts)
		}
		if err := cmp.Or(checkDuration("the Timeout of "+what, s.Timeout, time.Millisecond), s.checkWait(what)); err != nil {
			return err
		}
		seen[s.Name] = true
	}
	return nil
}
