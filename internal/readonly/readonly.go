// Package readonly marks a watch whose consumer never changes the bytes of its events. A local
// replica then shares them between watches instead of copying them for each.
package readonly

import "context"

type key struct{}

// With marks the watches that are started with the returned context.
func With(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Is reports whether ctx comes from [With].
func Is(ctx context.Context) bool { return ctx.Value(key{}) != nil }
