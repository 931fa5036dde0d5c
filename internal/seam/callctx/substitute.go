package callctx

import (
	"context"

	"github.com/clatter-go/clatter/internal/command"
)

type substituteKey struct{}

// WithSubstitute makes a Retry send another body under the sequence of its command. The cluster applies only one of
// the two. So the answer is that of the command if it has been applied, and otherwise it never will be.
func WithSubstitute(ctx context.Context, body []byte) context.Context {
	return context.WithValue(ctx, substituteKey{}, body)
}

// Resent returns what a Retry under ctx sends for an encoded command.
func Resent(ctx context.Context, encoded []byte) []byte {
	var c command.Cmd
	body, ok := ctx.Value(substituteKey{}).([]byte)
	if !ok || c.Decode(encoded) != nil {
		return encoded
	}
	c.Body = body
	return c.Encode()
}
