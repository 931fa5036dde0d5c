package agent

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

// UntilClosed returns a context that also ends, with the reason, if the node closes itself.
func UntilClosed(ctx context.Context, n *node.Node) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-n.Done():
			cancel(n.Ready(ctx))
		case <-ctx.Done():
		}
	})
	return ctx, func() { cancel(nil); watching.Wait() }
}

// LogReadiness returns when the node is ready or ctx ends, and logs what it waits for until then.
func LogReadiness(ctx context.Context, n *node.Node, log *slog.Logger) {
	retry := wait.Backoff{First: 5 * time.Second, Max: 5 * time.Minute}
	for {
		attempt, cancel := context.WithTimeout(ctx, retry.Next())
		err := n.Ready(attempt)
		if err != nil {
			<-attempt.Done() // a damaged replica fails at once
		}
		cancel()
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			log.Info("the node is ready", "node", n.Name())
			return
		}
		log.Warn("the node is not ready yet", "node", n.Name(), "why", doctor.CommandAdvice.Replace(doctor.WaitReason(cmp.Or(errors.Unwrap(err), err).Error())))
	}
}
