// Package record deletes the named records of the cluster that never expire.
package record

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/consensus/session"
	"github.com/clatter-go/clatter/internal/machine"
)

// Delete removes a record. what names the call in errors. refused is as in [session.Outcome].
func Delete(ctx context.Context, k *session.Keeper, what string, c machine.Delete, refused func(machine.Result) error) error {
	if err := k.RequireVersion(ctx, machine.OpDelete.Since()); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	s, err := k.Default(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	res, err := s.Do(ctx, machine.OpDelete, &c)
	return session.Outcome(what, res, err, refused)
}
