package callctx

import "context"

type unsyncedKey struct{}

// WithUnsyncedReport returns a context under which [ReportUnsynced] calls report.
func WithUnsyncedReport(ctx context.Context, report func(error)) context.Context {
	return context.WithValue(ctx, unsyncedKey{}, report)
}

// ReportUnsynced tells the caller of a backup store why a write that has succeeded may not survive a power loss.
func ReportUnsynced(ctx context.Context, cause error) {
	if report, ok := ctx.Value(unsyncedKey{}).(func(error)); ok {
		report(cause)
	}
}
