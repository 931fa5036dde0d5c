// Package issued carries, in a context, the moment from which the task delays and deadlines of a
// command count. The consensus client tells the cluster how long ago that was, so that a wait for
// a session or a quorum does not move them.
package issued

import (
	"context"
	"time"
)

type key struct{}

// With returns a context for a command whose delays and deadlines count from t.
func With(ctx context.Context, t time.Time) context.Context { return context.WithValue(ctx, key{}, t) }

// At returns the moment given to [With], or the present one.
func At(ctx context.Context) time.Time {
	if t, ok := ctx.Value(key{}).(time.Time); ok {
		return t
	}
	return time.Now()
}
