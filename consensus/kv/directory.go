package kv

import (
	"context"
	"fmt"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
)

// DeleteSequence deletes the number that [KV.Append] keeps for a directory, so that the directory
// does not count against the cluster's limit. Its keys stay. No number is given twice: a new
// directory, under this name or another, starts above the numbers of all deleted ones.
//
// It is idempotent.
func (k *KV) DeleteSequence(ctx context.Context, dir string) error {
	what := "delete the sequence of " + display.Quote(dir)
	w := k.write(command.KeyAppend, dir, nil, nil)
	if w.bad != nil {
		return fmt.Errorf("%s: %w", what, w.bad)
	}
	return k.keeper.Call(ctx, what, command.OpDelete, &command.Delete{Kind: command.RecordDirectory, Name: w.op.Key}, nil)
}
