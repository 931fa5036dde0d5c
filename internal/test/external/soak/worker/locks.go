//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

func startLocks(ctx context.Context, w *worker, home cluster) {
	w.write(ctx, 3*time.Second, func(ctx context.Context) { incrementLocked(ctx, home) })
	w.write(ctx, 2*time.Second, func(ctx context.Context) { retake(ctx, home) })
	w.finals = append(w.finals, func(ctx context.Context) error {
		return until(ctx, func() error {
			for info, err := range w.node.Admin().Holds(ctx, "lock/") {
				if err != nil || info.Holding+info.Waiting > 0 {
					return cmp.Or(err, fmt.Errorf("a lock is still held or awaited: %+v", info))
				}
			}
			return nil
		})
	})
}

// incrementLocked increments a register by a plain read and a guarded write, which only the lock makes safe.
func incrementLocked(ctx context.Context, home cluster) {
	name := fmt.Sprint("lock/", rand.N(2))
	call := event.Event{Kind: event.Lock, Start: now(), Key: name}
	h, err := home.Mutex(name).Lock(ctx)
	if err != nil {
		finish(call, err)
		return
	}
	call.Token = uint64(h.Token())
	finish(call, nil)
	ctx, cancel := extend(ctx)
	defer cancel()
	if e, err := home.KV("").Get(ctx, name); err == nil || errors.Is(err, kv.ErrNotFound) {
		sleep(ctx, rand.N(600*time.Millisecond))
		write := event.Event{Kind: event.Fenced, Start: now(), Key: name, Token: call.Token, N: number(e.Value) + 1}
		_, err = home.KV("").Put(ctx, name, encode(write.N), kv.Guard(h))
		finish(write, err)
	}
	if at := now(); h.Valid() {
		record(event.Event{Kind: event.Held, Start: at, Key: name, Token: call.Token})
	}
	_ = h.Unlock(ctx) // the final check finds a lock that stays held
}

// retake takes a retained lock several times. The pauses let other nodes recall it, in use or idle.
func retake(ctx context.Context, home cluster) {
	name := fmt.Sprint("lock/retained/", rand.N(2))
	for range 5 {
		use := event.Event{Kind: event.Retained, Start: now(), Key: name}
		h, err := home.Mutex(name).Lock(ctx, lock.Retain(5*time.Second))
		if err != nil {
			finish(use, err)
			return
		}
		sleep(ctx, rand.N(50*time.Millisecond))
		use.Start, use.Token = now(), uint64(h.Token())
		if h.Valid() {
			record(use)
		}
		_ = h.Unlock(ctx) // the final check finds a lock that stays held
		sleep(ctx, rand.N(200*time.Millisecond))
	}
}
