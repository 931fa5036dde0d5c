//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

func startEphemeral(ctx context.Context, w *worker) {
	store := w.node.KV("ephemeral/")
	w.write(ctx, 2*time.Second, func(step context.Context) {
		s, err := w.node.Session(step, 10*time.Second)
		if err != nil {
			return
		}
		step, cancel := extend(step)
		defer cancel()
		defer func() { _ = s.Close(step) }() // otherwise it expires

		key := unique()
		if _, err := store.Put(step, key, nil, kv.Ephemeral(s)); err != nil {
			return
		}

		for i := 0; i < 5 && !w.quiet.Load() && sleep(ctx, 4*time.Second); i++ {
			start := now()
			_, err := store.Get(step, key)
			// Checked after the read: the key has to exist only if the session was valid throughout.
			if !s.Valid() {
				return
			}
			finish(event.Event{Kind: event.Ephemeral, Start: start, Key: key}, err)
		}
	})

	w.finals = append(w.finals, func(ctx context.Context) error {
		return until(ctx, func() error {
			for e, err := range store.Scan(ctx, "") {
				return cmp.Or(err, fmt.Errorf("ephemeral key %s outlives its session", e.Key))
			}
			return nil
		})
	})
}
