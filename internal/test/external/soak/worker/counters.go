//go:build linux

package main

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

const totalCounter = "counter/total"

func startCounters(ctx context.Context, w *worker, home cluster) {
	total, ids := home.Counter(totalCounter), home.Counter("counter/ids")
	w.write(ctx, 2*time.Second, func(ctx context.Context) {
		call := begin(event.Event{Kind: event.Add})
		var err error
		if call.N, err = total.Add(ctx, 1); errors.Is(err, consensus.ErrUnknown) {
			ctx, cancel := extend(ctx)
			defer cancel()
			call.N, err = consensus.Retry[int64](ctx, err)
		}
		finish(call, err)
		id, err := ids.Next(ctx)
		finish(event.Event{Kind: event.NextID, N: int64(id)}, err)
	})
	w.finals = append(w.finals, func(ctx context.Context) error {
		sum, err := total.Get(ctx)
		finish(event.Event{Kind: event.FinalSum, N: sum}, err)
		return err
	})
}
