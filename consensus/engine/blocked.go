package engine

import (
	"context"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wait"
)

// blockedFor is how long a failed storage operation counts as waiting. Whatever waits reports again
// sooner than that.
const blockedFor = 3 * time.Second

// blocked remembers the storage operations that have failed and will be repeated.
type blocked struct {
	mu          sync.Mutex // guards what follows
	full, other failure    // for lack of disk space, and for any other cause
	warned      bool       // a failure was logged, and its end was not yet
}

// failure is the latest error of one kind.
type failure struct {
	err    error
	at     time.Time
	logged throttle.Log
}

func (f *failure) current() bool { return f.err != nil && time.Since(f.at) < blockedFor }

// note records err, and reports whether it is to be logged: once a minute for each kind.
func (b *blocked) note(err error) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	f := &b.other
	if vfs.IsFull(err) {
		f = &b.full
	}
	f.err, f.at = err, time.Now()
	due := f.logged.Allow("", time.Minute)
	b.warned = b.warned || due
	return due
}

// ended reports, once for each logged failure, that no operation waits any more.
func (b *blocked) ended() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.warned || b.full.current() || b.other.current() {
		return false
	}
	b.warned = false
	return true
}

// state returns the error of an operation that waits, or "", and whether the disk is full.
func (b *blocked) state() (cause string, full bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, f := range []*failure{&b.other, &b.full} {
		if f.current() {
			return display.Text(f.err.Error()), f == &b.full || b.full.current()
		}
	}
	return "", false
}

// reason says in a clause why storage waits, or returns "".
func (b *blocked) reason() string {
	switch cause, full := b.state(); {
	case full:
		return "the disk of this node is full"
	case cause != "":
		return "the storage of this node is blocked (" + cause + ")"
	}
	return ""
}

// storageWaits records and logs that a storage operation has failed and will be repeated.
func (e *Engine) storageWaits(what string, err error) {
	switch {
	case !e.blocked.note(err):
	case vfs.IsFull(err):
		e.cfg.Logger.Warn("consensus: the disk is full: "+what+" waits for space", "err", err)
	default:
		e.cfg.Logger.Warn("consensus: storage is blocked: "+what+" is retried until the cause is gone; keep the data directory", "err", err)
	}
}

// outlast repeats op every second while it fails with a shortage. It returns nil if ctx ends first.
func (e *Engine) outlast(ctx context.Context, what string, op func() error) error {
	for {
		err := op()
		if !vfs.IsShortage(err) {
			return err
		}
		e.storageWaits(what, err)
		wait.Await(ctx, time.Second, nil, nil)
		if ctx.Err() != nil {
			return nil
		}
	}
}
