// Package synclock adapts a cluster lock to [sync.Locker], for code that accepts nothing else.
//
// That interface has no context and no errors, so prefer [lock.Mutex.Do] in your own code. In
// particular, it cannot stop a critical section whose lease is lost.
package synclock

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/wait"
)

const (
	firstRetry = 100 * time.Millisecond
	lastRetry  = time.Minute // also limits how often a permanent error is reported
	unlockWait = time.Second
)

// ErrNotLocked is reported when Unlock is called on a Locker that is not locked.
var ErrNotLocked = errors.New("synclock: unlock of a Locker that is not locked")

// Locker is a [sync.Locker] that excludes every holder of the same lock in the cluster. Goroutines
// that share one Locker also exclude each other after the lease is lost. It is not reentrant, and
// one goroutine may unlock what another has locked.
type Locker struct {
	mutex   *lock.Mutex
	opts    []lock.Option
	onError func(error)

	turn    chan struct{} // full from the start of Lock to the end of Unlock
	current atomic.Pointer[held]
}

var _ sync.Locker = (*Locker)(nil)

type held struct {
	hold    *lock.Hold
	unwatch func() bool
}

// New returns a Locker that acquires m with opts. onError is called with what the interface cannot
// return; if it is nil, errors are logged with [slog.Default]. It may be called concurrently:
//
//   - in Lock, for each attempt that fails. It may panic or call [runtime.Goexit] to abandon that Lock.
//   - on a goroutine of its own, when the hold ends before Unlock. Another node may then be granted the lock.
//   - in Unlock, with [ErrNotLocked].
func New(m *lock.Mutex, onError func(error), opts ...lock.Option) *Locker {
	if onError == nil {
		onError = func(err error) { slog.Error("cluster lock failed", "err", err) }
	}
	return &Locker{mutex: m, opts: opts, onError: onError, turn: make(chan struct{}, 1)}
}

// Lock returns only when the lock is held. It waits through a loss of quorum, and retries after
// every error. So if the node is closed or the lock's name is invalid, it never returns: stop the
// goroutines that use a Locker before you stop its node.
func (l *Locker) Lock() {
	l.turn <- struct{}{}
	locked := false
	defer func() {
		if !locked { // onError did not return
			<-l.turn
		}
	}()
	retry := wait.Backoff{First: firstRetry, Max: lastRetry}
	for {
		h, err := l.mutex.Lock(context.Background(), l.opts...)
		if err == nil {
			l.current.Store(&held{h, context.AfterFunc(h.Context(), func() {
				l.onError(fmt.Errorf("synclock: the hold ended before Unlock: %w", context.Cause(h.Context())))
			})})
			locked = true
			return
		}
		l.onError(fmt.Errorf("synclock: Lock will retry: %w", err))
		time.Sleep(retry.Next())
	}
}

// Unlock releases the lock. If the cluster does not answer within a second, Unlock returns and the
// release continues in the background.
func (l *Locker) Unlock() {
	h := l.current.Swap(nil)
	if h == nil {
		l.onError(ErrNotLocked)
		return
	}
	h.unwatch()
	ctx, cancel := context.WithTimeout(context.Background(), unlockWait)
	defer cancel()
	_ = h.hold.Unlock(ctx) // after an error the lock is freed in the background, or when its lease ends
	<-l.turn
}

// Hold returns the current hold, for its fencing token and its context, or nil if l is not locked.
// Release it only with [Locker.Unlock].
func (l *Locker) Hold() *lock.Hold {
	if h := l.current.Load(); h != nil {
		return h.hold
	}
	return nil
}
