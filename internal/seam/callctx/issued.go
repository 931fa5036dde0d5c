package callctx

import (
	"context"
	"time"
)

type issuedKey struct{}

// WithIssueTime returns a context for a command whose delays and deadlines count from t.
func WithIssueTime(ctx context.Context, t time.Time) context.Context {
	return context.WithValue(ctx, issuedKey{}, t)
}

// IssueTime returns the moment given to [WithIssueTime], or the present one.
func IssueTime(ctx context.Context) time.Time {
	if t, ok := ctx.Value(issuedKey{}).(time.Time); ok {
		return t
	}
	return time.Now()
}
