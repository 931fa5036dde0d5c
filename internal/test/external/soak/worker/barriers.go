//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
)

func startBarriers(ctx context.Context, w *worker) {
	w.write(ctx, 6*time.Second, func(ctx context.Context) { passBarrier(ctx, w) })
	w.write(ctx, 6*time.Second, func(ctx context.Context) { passLatch(ctx, w) })
}

func passBarrier(ctx context.Context, w *worker) {
	// The barrier uses the node's session. This hold shows for how long that session is valid.
	witness, err := w.node.Mutex("lock/witness/" + *proc).Lock(ctx)
	if err != nil {
		return
	}
	rest, cancel := extend(ctx)
	defer cancel()
	defer func() { _ = witness.Unlock(rest) }() // the final check finds a lock that stays held

	b := w.node.Barrier("round", event.Parties)
	call := begin(event.Event{Kind: event.Enter})
	generation, err := b.Enter(ctx)
	if err != nil && !errors.Is(err, consensus.ErrNoQuorum) {
		err = errors.Join(err, consensus.ErrUnknown) // only ErrNoQuorum rules out that the others began with it
	}
	call.N = int64(generation)
	finish(call, err)
	if err != nil {
		return
	}
	sleep(ctx, rand.N(500*time.Millisecond))
	if at := now(); witness.Valid() {
		record(event.Event{Kind: event.Inside, Start: at, N: call.N})
	}
	exit := event.Event{Kind: event.Exit, Start: now(), N: call.N}
	finish(exit, b.Leave(rest, generation))
}

// passLatch counts down twice with one OnceKey, which must count once.
func passLatch(ctx context.Context, w *worker) {
	name := fmt.Sprint("latch/", period(12*time.Second))
	latch := w.node.Latch(name, event.Parties)
	for range 2 {
		call := begin(event.Event{Kind: event.CountDown, Key: name})
		finish(call, latch.CountDown(ctx, kv.OnceKey(name+"/"+w.node.Name())))
	}
	wait := event.Event{Kind: event.LatchOpen, Start: now(), Key: name}
	finish(wait, latch.Wait(ctx))
}
