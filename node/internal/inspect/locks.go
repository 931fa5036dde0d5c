package inspect

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/outcome"
)

// revokesAtOnce is how many holds are revoked at a time, so that they share commits.
const revokesAtOnce = 64

// RevokeHolds sends a revocation for each of the tokens, so that it cannot hit a later holder. It returns how many
// holds had one of them, also with an error.
func (in *Inspector) RevokeHolds(ctx context.Context, r command.Revoke, tokens []command.Token) (n int, err error) {
	if len(tokens) == 0 || slices.Contains(tokens, 0) { // 0 would stand for any holder
		return 0, invalid("revoke %s: name the tokens of its holders", display.Quote(r.Name))
	}

	tokens = slices.Compact(slices.Sorted(slices.Values(tokens))) // readers share theirs
	for batch := range slices.Chunk(tokens, revokesAtOnce) {
		results, errs := make([]command.Result, len(batch)), make([]error, len(batch))
		var sent sync.WaitGroup
		for i, token := range batch {
			one := r
			one.Token = token
			sent.Go(func() { results[i], errs[i] = in.ledger.Do(ctx, command.OpRevoke, &one) })
		}
		sent.Wait()

		for i, res := range results {
			if errs[i] == nil && res.Code != command.NotFound {
				errs[i] = outcome.Refused("refused", res)
				n += int(res.N)
			}
		}
		if err := cmp.Or(errs...); err != nil {
			return n, fmt.Errorf("revoke %s: %w", display.Quote(r.Name), err)
		}
	}
	return n, nil
}
