//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

func startOnce(ctx context.Context, w *worker) {
	w.write(ctx, 4*time.Second, func(ctx context.Context) {
		n := period(4 * time.Second)
		if rand.N(4) == 0 {
			n = rand.N(n + 1) // a result from before earlier faults
		}
		key, start := fmt.Sprint("once/", n), now()
		value, _, err := once.Do(ctx, w.node, key, func(ctx context.Context, token lock.Token) (string, error) {
			run := record(event.Event{Kind: event.OnceRun, Key: key, Token: uint64(token), Value: unique()})
			sleep(ctx, rand.N(time.Second))
			return run.Value, ctx.Err()
		})
		finish(event.Event{Kind: event.Once, Start: start, Key: key, Value: value}, err)
	})
}
