package callctx

import (
	"context"

	"github.com/clatter-go/clatter/internal/flow"
)

type signerKey struct{}

// WithSigner returns a context for one command that s signs when it is sent.
func WithSigner(ctx context.Context, s flow.Signer) context.Context {
	return context.WithValue(ctx, signerKey{}, s)
}

// Signer returns the value of [WithSigner], or nil.
func Signer(ctx context.Context) flow.Signer {
	s, _ := ctx.Value(signerKey{}).(flow.Signer)
	return s
}
