package limit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus"
)

// line is where those of one node wait who want tokens of one key. The first of them asks and
// the others do not: a thousand would otherwise wake up for each token.
type line struct {
	head    chan struct{} // has room for one
	waiting int
}

// Wait takes n tokens of a key as soon as there are so many. On one node those who came first
// are first. If ctx has a deadline before which there will not be enough, it does not wait for
// that. Errors: [ErrLimited], and those of [Limiter.Allow]. The Retry of an unknown outcome is nil
// if the tokens were taken, and ErrLimited if there were none: it does not wait for them.
func (l *Limiter) Wait(ctx context.Context, key string, n int) error {
	if wrong := l.check(); wrong != nil {
		return l.failed("wait for", key, wrong)
	}
	at := bucket{l.name, key}
	line := l.leases.join(at)
	defer l.leases.leave(at, line)
	select {
	case line.head <- struct{}{}:
		defer func() { <-line.head }()
	case <-ctx.Done():
		return l.limited(key, context.Cause(ctx))
	}
	for {
		r, err := l.Allow(ctx, key, n)
		if err != nil || r.OK {
			return l.waited(key, err)
		}
		if end, some := ctx.Deadline(); some && time.Until(end) < r.RetryAfter {
			return l.limited(key, fmt.Errorf("the wait would take %v, so allow more time or try again later: %w", r.RetryAfter, context.DeadlineExceeded))
		}
		pause := time.NewTimer(min(r.RetryAfter, time.Second)) // the limit may be raised meanwhile
		select {
		case <-pause.C:
		case <-ctx.Done():
			pause.Stop()
			return l.limited(key, context.Cause(ctx))
		}
	}
}

// waited makes the error of an Allow that of a Wait. To the Retry of an Allow a refusal is no error.
func (l *Limiter) waited(key string, err error) error {
	u, ok := errors.AsType[*consensus.UnknownError](err)
	if !ok {
		return err
	}
	return l.failed("wait for", key, consensus.NewUnknownError(u.Unwrap(), func(ctx context.Context) (any, error) {
		r, err := consensus.Retry[Result](ctx, u)
		if err == nil && !r.OK {
			return nil, l.limited(key, u.Unwrap())
		}
		return nil, l.waited(key, err)
	}))
}

func (l *Limiter) limited(key string, why error) error {
	return l.failed("wait for", key, consensus.NothingDone(fmt.Errorf("%w: %w", ErrLimited, why)))
}

func (s *Leases) join(at bucket) *line {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lines == nil {
		s.lines = map[bucket]*line{}
	}
	if s.lines[at] == nil {
		s.lines[at] = &line{head: make(chan struct{}, 1)}
	}
	s.lines[at].waiting++
	return s.lines[at]
}

func (s *Leases) leave(at bucket, l *line) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.waiting--; l.waiting == 0 {
		delete(s.lines, at)
	}
}
