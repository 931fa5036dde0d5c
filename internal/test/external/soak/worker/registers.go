//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

const registerPrefix = "reg/"

func startRegisters(ctx context.Context, w *worker, home cluster) {
	store := home.KV(registerPrefix)
	w.write(ctx, 800*time.Millisecond, func(ctx context.Context) { readAndWrite(ctx, store) })
	w.serve(ctx, "Watch", func() error {
		for {
			if err := watch(ctx, store); !errors.Is(err, kv.ErrCompacted) {
				return err
			}
		}
	})
	w.finals = append(w.finals, func(ctx context.Context) error {
		start := now()
		for e, err := range store.Scan(ctx, "") {
			if err != nil {
				return err
			}
			record(event.Event{Kind: event.FinalGet, Start: start, Key: e.Key, Value: string(e.Value)})
		}
		return nil
	})
}

func readAndWrite(ctx context.Context, store *kv.KV) {
	// A new key every few seconds keeps each history small enough to search.
	key, start := fmt.Sprint(period(4*time.Second)), now()
	e, err := store.Get(ctx, key)
	unchanged := kv.IfRev(e.Rev)
	if errors.Is(err, kv.ErrNotFound) {
		unchanged, err = kv.IfAbsent(), nil
	}
	finish(event.Event{Kind: event.Get, Start: start, Key: key, Value: string(e.Value)}, err)
	if err != nil || rand.N(3) == 0 {
		return
	}
	call := event.Event{Kind: event.Put, Key: key, Value: unique()}
	var opts []kv.PutOption
	if rand.N(3) > 0 {
		call.Kind, call.Old, opts = event.CAS, string(e.Value), []kv.PutOption{unchanged}
	}
	call = begin(call)
	rev, err := store.Put(ctx, key, []byte(call.Value), opts...)
	call.N = int64(rev)
	finish(call, err)
}

func watch(ctx context.Context, store *kv.KV) error {
	id := unique()
	for c, err := range store.Watch(ctx, "") {
		switch {
		case err != nil:
			return err
		case c.Kind == kv.Synced:
			record(event.Event{Kind: event.Synced, ID: id, N: int64(c.Rev)})
		case c.Kind != kv.Init:
			record(event.Event{Kind: event.Change, ID: id, N: int64(c.Rev), Key: c.Entry.Key, Value: string(c.Entry.Value)})
		}
	}
	return errors.New("the watch ended without an error")
}
