//go:build linux

package main

import (
	"context"

	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

// startLimiters asks each limiter for more than its rate, counted over all nodes.
func startLimiters(ctx context.Context, w *worker) {
	for kind, mode := range map[event.Kind]limit.Mode{event.Strict: limit.Strict, event.Leased: limit.Leased} {
		limiter := w.node.Limiter(string(kind), limit.Limit{Rate: 1, Per: event.LimitInterval, Burst: event.LimitBurst, Mode: mode})
		w.write(ctx, 3*event.LimitInterval, func(ctx context.Context) {
			start := now()
			decision, err := limiter.Allow(ctx, "key", 1)
			if err == nil && !decision.OK {
				err = limit.ErrLimited
			}
			finish(event.Event{Kind: kind, Start: start}, err)
		})
	}
}
