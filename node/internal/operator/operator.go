// Package operator is what the command line needs from package node beyond its public API: a client's
// first contact, a call that asks a node about itself, and the progress of a restore.
package operator

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/membership"
)

// ObserveFunc takes the place of membership.Start, and returns a List of membership.Observe. It may
// wait for the first contact, so that the rest of the node starts with the members known.
type ObserveFunc func(context.Context, membership.Config) (*membership.List, error)

type observerKey struct{}

// WithObserver makes node.Start call observe for a node with ClientOnly.
func WithObserver(ctx context.Context, observe ObserveFunc) context.Context {
	return context.WithValue(ctx, observerKey{}, observe)
}

// Observer returns the function of WithObserver, or else membership.Observe.
func Observer(ctx context.Context) ObserveFunc {
	if observe, ok := ctx.Value(observerKey{}).(ObserveFunc); ok {
		return observe
	}
	return membership.Observe
}

type progressKey struct{}

// WithProgress has Admin.Restore call report with the bytes that the cluster has accepted.
func WithProgress(ctx context.Context, report func(done, total int64)) context.Context {
	return context.WithValue(ctx, progressKey{}, report)
}

// Progress calls the function of WithProgress, if ctx has one.
func Progress(ctx context.Context, done, total int64) {
	if report, ok := ctx.Value(progressKey{}).(func(done, total int64)); ok {
		report(done, total)
	}
}

// SignalEcho is how long after a stop signal another one counts as the same. A process gets two at
// once if its whole group is signalled and its parent also forwards the signal, as timeout(1) does.
const SignalEcho = 500 * time.Millisecond
