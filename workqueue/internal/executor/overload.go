package executor

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/clatter-go/clatter/consensus"
)

// AtLimit marks an error other than consensus.ErrOverloaded as a refusal by a hard limit of the cluster.
func AtLimit(err error) error { return limitError{err} }

type limitError struct{ error }

func (e limitError) Unwrap() error { return e.error }

// Overloaded reports whether a handler's error says that the node or the cluster lacks capacity.
func Overloaded(err error) bool {
	defer func() { _ = recover() }() // the error's methods are the user's
	_, atLimit := errors.AsType[limitError](err)
	return atLimit || errors.Is(err, consensus.ErrOverloaded)
}

// overloadDelay is the wait after such an error. The task does not count these attempts, so the delay
// grows with its age, from 1 s to 30 s. The detector of a stuck cluster recognizes a refusal by this range,
// and by a delay that is no whole number of milliseconds.
func overloadDelay(j *Job) time.Duration {
	delay := min(max(time.Since(time.Unix(0, j.Submitted))/4, time.Second), 30*time.Second)
	return delay/2 + rand.N(delay/2)
}
