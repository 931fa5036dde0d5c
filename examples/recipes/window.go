package main

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

// FixedWindow allows each client Limit calls in each Period of the wall clock, as Redis users do
// with INCR and EXPIRE. Twice the limit can pass around the end of a window.
type FixedWindow struct {
	Keys   *kv.KV
	Limit  int
	Period time.Duration
}

type window struct {
	Start time.Time
	Calls int
}

var errWindowFull = errors.New("the window is full")

// Allow counts a call that client makes at now, and reports whether it is within the limit.
func (f FixedWindow) Allow(ctx context.Context, client string, now time.Time) (bool, error) {
	start := now.Truncate(f.Period)
	_, err := kv.MapOf[window](f.Keys).Update(ctx, client, func(w *window) error {
		if start.After(w.Start) { // a node with a slow clock does not reopen an earlier window
			*w = window{Start: start}
		}
		if w.Calls >= f.Limit {
			return errWindowFull // nothing is written
		}
		w.Calls++
		return nil
	}, kv.TTL(2*f.Period)) // idle clients leave no key
	if errors.Is(err, errWindowFull) {
		return false, nil
	}
	return err == nil, err
}
