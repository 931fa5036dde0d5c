package main

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

// ErrHeld means that another client holds the lock.
var ErrHeld = errors.New("the lock is held")

// ErrNotHeld means that the lock expired, and may belong to another client.
var ErrNotHeld = errors.New("the lock is not held with this value")

// NXLock is the lock that Redis users build with SET key value NX PX ttl. It has no renewal, no
// queue and no fencing token.
type NXLock struct {
	Keys *kv.KV
	Name string
}

// TryLock takes the lock for ttl and returns the random value that Unlock needs.
func (l NXLock) TryLock(ctx context.Context, ttl time.Duration) (value string, err error) {
	value = rand.Text()
	return value, l.set(ctx, value, ttl)
}

func (l NXLock) set(ctx context.Context, value string, ttl time.Duration) error {
	_, err := l.Keys.Put(ctx, l.Name, []byte(value), kv.IfAbsent(), kv.TTL(ttl))
	if errors.Is(err, kv.ErrConflict) {
		return ErrHeld
	}
	return err
}

// Unlock deletes the key only if it still has this value. A plain delete would release the lock
// of the next holder once ours has expired. The transaction takes the place of Redis's Lua script.
func (l NXLock) Unlock(ctx context.Context, value string) error {
	_, err := l.Keys.Txn(ctx, func(tx *kv.Tx) error {
		e, err := tx.Get(l.Name)
		if errors.Is(err, kv.ErrNotFound) || (err == nil && string(e.Value) != value) {
			return ErrNotHeld
		}
		if err == nil {
			tx.Delete(l.Name)
		}
		return err
	})
	return err
}
