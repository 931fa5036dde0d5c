package lease

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
)

// Call is [ask.DoNamed] under the default session.
func (k *Keeper) Call(
	ctx context.Context, what string, op command.Op, body command.Message, finish func(command.Result) error,
) error {
	s, err := k.Default(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return ask.DoNamed(ctx, s, what, op, body, finish)
}
