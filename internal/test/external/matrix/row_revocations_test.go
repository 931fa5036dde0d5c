package matrix

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "revocations",
		whenFull: goesOn,
		packages: []string{"consensus/lock"},
		workload: useRevocations,
		detail:   true,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"revocable": "Revoke, which frees a hold, works at a limit.",
			"told":      "A holder is told of a revocation, and its context ends after the grace or its MaxHold.",
		},
	})
}

func useRevocations(name string) program {
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			mutex := p.Mutex(name + "/" + c.id)
			const maxHold = 3 * time.Second
			asked := time.Now()
			h, err := mutex.Lock(ctx, lock.WithMaxHold(maxHold))
			if errors.Is(err, lock.ErrRevoked) && c.disturbed.Load() && time.Since(asked) >= maxHold {
				return errNotYet // a transient fault delayed the grant for longer than the hold may last
			}
			if err != nil {
				return err
			}
			err = cmp.Or(pause(ctx, workTime), mutex.Revoke(ctx, workTime/2, "stuck"))
			c.check("revocable", !isAny(err, refusals), "%v", err)
			cause := pause(h.Context(), 10*time.Second)
			c.check("told", errors.Is(cause, lock.ErrRevoked) || c.excuses(cause), "the hold ended with %v", cause)
			return cmp.Or(err, p.frees(h.Unlock(ctx)))
		}, nil
	}
}
