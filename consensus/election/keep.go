package election

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	minPause = time.Second
	maxPause = 30 * time.Second

	// healthyRun is how long a job must run for its next failure to count as the first.
	healthyRun = time.Minute
)

// Keep keeps job running on one node of the cluster. It is [Election.Run], except that it does not
// return when job returns or panics: it resigns, so that another candidate can take over at once,
// and campaigns again after a pause. The pause is about 1 s, and doubles up to 30 s while job keeps
// failing within a minute. Each failure is logged.
//
// Keep returns nil when ctx has ended and job has returned. It returns an error only if no further
// campaign can succeed: the node has left or is closed ([consensus.ErrClosed]), the session of
// [WithSession] has ended, or the campaign is invalid or denied.
func (e *Election) Keep(ctx context.Context, job func(context.Context, *Leadership) error, opts ...Option) error {
	r, err := e.request(nil, opts)
	if err != nil || job == nil {
		return e.Run(ctx, job, opts...) // which refuses it
	}
	retry := wait.Backoff{First: minPause, Max: maxPause}
	for {
		var began time.Time
		err := e.Run(ctx, func(ctx context.Context, l *Leadership) error {
			began = time.Now()
			return job(ctx, l)
		}, opts...)
		led := !began.IsZero()
		switch {
		case ctx.Err() != nil:
			return nil
		case !led && (isFinal(err) || (r.Session() != nil && !r.Session().Valid())):
			return err // after a job it could be the job's own error, so the next campaign decides
		case led && (err == nil || time.Since(began) >= healthyRun):
			retry.Reset()
		}
		if pause := retry.Next(); !e.pause(ctx, pause-rand.N(pause/4), err) {
			return fmt.Errorf("campaign for %s: %w", display.Quote(e.name), consensus.ErrClosed)
		}
	}
}

func isFinal(err error) bool {
	return errors.Is(err, consensus.ErrClosed) || errors.Is(err, consensus.ErrInvalid) || errors.Is(err, consensus.ErrDenied)
}

// pause logs a failure and waits for d, unless ctx ends. It returns false if the node stops.
func (e *Election) pause(ctx context.Context, d time.Duration, failure error) bool {
	stopping := e.keeper.Refusing(true, e.name)
	select {
	case <-stopping:
		return false
	case <-e.keeper.Closed():
		return false
	default:
	}
	if failure != nil {
		e.keeper.Logger().Error("the job of an election failed; this node will campaign again",
			"election", display.Name(e.name), "pause", d.Round(time.Millisecond), "err", display.Text(failure.Error()))
	}
	select {
	case <-ctx.Done():
	case <-time.After(d):
	case <-stopping:
		return false
	case <-e.keeper.Closed():
		return false
	}
	return true
}
