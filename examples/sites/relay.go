package main

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/workqueue"
)

// relay returns a handler that submits each task to a queue of another site. origin names the local
// site and queue, so that the keys of two relays differ.
//
// The OnceKey makes a repeated submit harmless for an hour. If an answer is lost and the sites then
// stay apart for longer, the task is submitted twice, so delivery is at least once.
func relay[T any](origin string, remote *workqueue.Queue[T]) workqueue.Handler[T] {
	return func(ctx context.Context, t *workqueue.Task[T]) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		_, err := remote.Submit(ctx, t.Payload, workqueue.OnceKey(origin+string(t.ID)))
		if errors.Is(err, consensus.ErrNoQuorum) || errors.Is(err, consensus.ErrUnknown) {
			return workqueue.Snooze(time.Second) // a cut uses up no attempts
		}
		return err
	}
}
