package callctx

import (
	"context"
	"slices"
)

type ownersKey struct{}

// WithOwner records that work under ctx must stop when owner ends. It is for a request's context, which
// cannot show that end any more once the client has gone.
func WithOwner(ctx, owner context.Context) context.Context {
	return context.WithValue(ctx, ownersKey{}, append(slices.Clip(Owners(ctx)), owner))
}

// Owners returns the contexts that [WithOwner] has recorded in ctx. The caller must not change the slice.
func Owners(ctx context.Context) []context.Context {
	owners, _ := ctx.Value(ownersKey{}).([]context.Context)
	return owners
}
