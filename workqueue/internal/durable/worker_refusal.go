package durable

import (
	"cmp"
	"errors"
	"sync/atomic"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/workqueue/queuetype"
)

// lastRefusal keeps the latest result of a background request if a limit has refused it.
type lastRefusal struct{ err atomic.Pointer[error] }

func (r *lastRefusal) note(err error) {
	if errors.Is(err, queuetype.ErrFull) || errors.Is(err, consensus.ErrOverloaded) {
		r.err.Store(new(err))
	} else {
		r.err.Store(nil)
	}
}

func (r *lastRefusal) get() error {
	if err := r.err.Load(); err != nil {
		return *err
	}
	return nil
}

// WorkerRefusal returns the error of the limit that keeps this node from asking for tasks, or nil.
func (d *Queue) WorkerRefusal() error { return cmp.Or(d.lease.refusal.get(), d.refusal.get()) }
