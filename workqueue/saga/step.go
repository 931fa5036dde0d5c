package saga

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"time"

	"github.com/clatter-go/clatter/internal/display"
)

// Limits, checked before anything is sent.
const (
	MaxSteps = 64       // steps of a saga
	MaxState = 64 << 10 // bytes of a run's encoded state
	MaxName  = 240      // bytes of the name of a saga or a step
	MaxID    = 256      // bytes of a run's ID
)

const (
	defaultAttempts = 5
	defaultTimeout  = time.Minute
)

// Step is one action of a saga and its compensation.
//
// Do and Undo must return when ctx ends: the run waits for them. An error or a panic is a failed
// attempt, and the next one follows after up to 1 s, 2 s, 4 s and so on, at most 1 min. An attempt
// that was interrupted because its node left or lost the run does not count.
type Step[T any] struct {
	Name     string                                            // unique in the saga, and stored with each run
	Do, Undo func(ctx context.Context, c Call, state *T) error // Undo may be nil
	Attempts int                                               // of Do, and again of Undo; default 5
	Timeout  time.Duration                                     // of an attempt; default 1 min, at least 1 ms
	Final    bool                                              // the point of no return; the first such step counts
}

// Call identifies one call of a step's Do or Undo.
type Call struct {
	// Key names the saga, the run and the step. It is equal in every attempt, and for Do and Undo.
	// It has at most 128 printable ASCII characters, so it fits an HTTP header.
	Key     string
	Undo    bool
	Attempt int // from 1; a call that is repeated after a crash has the same number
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
		case s.Do == nil:
			return invalid(what, "has a nil Do function")
		case s.Attempts < 0:
			return invalid(what, "has negative Attempts (%d)", s.Attempts)
		}
		if err := checkDuration("the Timeout of "+what, s.Timeout, time.Millisecond); err != nil {
			return err
		}
		seen[s.Name] = true
	}
	return nil
}
