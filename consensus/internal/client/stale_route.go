package client

import (
	"context"
	"errors"
	"sync"
	"time"
)

// staleRoute chooses the voter that stale reads ask first. It stays with one for as long as that answers.
type staleRoute struct {
	mu       sync.Mutex
	position uint32        // in the list of voters, modulo its length
	answered time.Time     // when the voter at position last gave a usable answer
	fastest  time.Duration // of all such answers; 0 before the first
}

func (r *staleRoute) current() uint32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.position
}

// succeeded records the answer to a read that was sent at the given time.
func (r *staleRoute) succeeded(position uint32, sent time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if position != r.position {
		return
	}
	r.answered = time.Now()
	if took := r.answered.Sub(sent); r.fastest == 0 || took < r.fastest {
		r.fastest = took
	}
}

// failed moves on to the next voter, unless another read has done so already.
//
// A read whose caller has left counts too, or impatient callers would never leave a dead voter. But
// the next voter may be the dead one, so such a read is ignored if the voter has answered others
// meanwhile, or if it was cancelled before any answer could have arrived.
func (r *staleRoute) failed(ctx context.Context, position uint32, sent time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	alive := ctx.Err() != nil && r.answered.After(sent)
	tooSoon := errors.Is(ctx.Err(), context.Canceled) && time.Since(sent) <= r.fastest
	if position == r.position && !alive && !tooSoon {
		r.position++
		r.answered = time.Time{}
	}
}
