package certmagicclatter

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/caddyserver/certmagic"

	"github.com/clatter-go/clatter/consensus/internal/lockname"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/display"
)

var (
	_ certmagic.TryLocker        = (*Storage)(nil)
	_ certmagic.LockLeaseRenewer = (*Storage)(nil)
)

// namedLock reserves a name within one Storage, from the start of Lock until Unlock. CertMagic unlocks
// by name, so without it a caller whose lease was lost could release the hold of the next caller.
type namedLock struct {
	hold atomic.Pointer[lock.Hold] // nil until the cluster grants the lock
	free chan struct{}             // closed when the reservation ends
}

// reserve returns the reservation of a name, and whether this call made it.
func (s *Storage) reserve(name string) (l *namedLock, mine bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.locks[name]; l != nil {
		return l, false
	}
	l = &namedLock{free: make(chan struct{})}
	s.locks[name] = l
	return l, true
}

func (s *Storage) unreserve(name string, l *namedLock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.locks, name)
	close(l.free)
}

func (s *Storage) reservation(name string) *namedLock {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.locks[name]
}

func (s *Storage) mutex(name string) *lock.Mutex {
	return s.client.Mutex(lockname.Of(s.prefix, name))
}

// acquire takes the cluster's lock for a new reservation.
func (s *Storage) acquire(ctx context.Context, name string, l *namedLock, opts ...lock.Option) error {
	h, err := s.mutex(name).Lock(ctx, opts...)
	if err != nil {
		s.unreserve(name, l)
		return err
	}
	l.hold.Store(h)
	return nil
}

// Lock waits for the lock of that name. The node renews its lease until Unlock; if the node crashes,
// the lock is free when its session expires.
func (s *Storage) Lock(ctx context.Context, name string) error {
	for {
		l, mine := s.reserve(name)
		if mine {
			return s.acquire(ctx, name, l)
		}
		select {
		case <-l.free:
		case <-ctx.Done():
			return fmt.Errorf("lock %s: %w", display.Quote(name), context.Cause(ctx))
		}
	}
}

// TryLock takes the lock of that name if it is free.
func (s *Storage) TryLock(ctx context.Context, name string) (bool, error) {
	l, mine := s.reserve(name)
	if !mine {
		return false, nil
	}
	err := s.acquire(ctx, name, l, lock.NoWait())
	if errors.Is(err, lock.ErrLocked) {
		return false, nil
	}
	return err == nil, err
}

// Unlock releases a lock that this Storage holds. It succeeds if the lease was lost. Without a quorum
// it returns an error after a second, and the release continues in the background.
func (s *Storage) Unlock(ctx context.Context, name string) error {
	if l := s.reservation(name); l != nil {
		if h := l.hold.Swap(nil); h != nil {
			defer s.unreserve(name, l)
			return release(ctx, h)
		}
	}
	return notHeld("unlock", name)
}

// unlockWait limits the wait for a release, because CertMagic unlocks with a context that never ends.
const unlockWait = time.Second

func release(ctx context.Context, h *lock.Hold) error {
	ctx, cancel := context.WithTimeout(ctx, unlockWait)
	defer cancel()
	return h.Unlock(ctx)
}

// RenewLockLease is called by CertMagic before each attempt at a renewal. The node renews leases by
// itself, so the duration is not used. If the lease was lost, it waits for the lock again: after an
// error CertMagic would retry for weeks without ever taking it.
func (s *Storage) RenewLockLease(ctx context.Context, name string, _ time.Duration) error {
	l := s.reservation(name)
	if l == nil {
		return notHeld("renew", name)
	}
	old := l.hold.Load()
	if old == nil {
		return notHeld("renew", name)
	}
	if old.Valid() {
		return nil
	}
	if err := old.Unlock(ctx); err != nil {
		return err
	}
	h, err := s.mutex(name).Lock(ctx)
	if err != nil {
		return err
	}
	if !l.hold.CompareAndSwap(old, h) { // Unlock was called meanwhile
		return errors.Join(notHeld("renew", name), release(ctx, h))
	}
	return nil
}

func notHeld(op, name string) error {
	return fmt.Errorf("%s %s: this storage does not hold the lock", op, display.Quote(name))
}
