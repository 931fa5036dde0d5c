package matrix

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
)

func init() {
	row(feature{
		name:     "nested_locks",
		whenFull: goesOn,
		packages: []string{"consensus/lock"},
		workload: useNestedLocks,
		detail:   true,
		promises: promises{
			"exclusive": "LockAll excludes other holders of its names, in any order.",
			"tokens":    "The tokens of each name only increase.",
			"deadlock":  "A wait for a lock under its own hold fails with ErrDeadlock.",
		},
	})
}

func useNestedLocks(name string) program {
	var account resource
	return func(p *process) (step, error) {
		from := p.Mutex(name + "/from")
		return func(ctx context.Context, c *call) error {
			all, err := p.LockAll(ctx, []string{name + "/to", name + "/from"}, lock.WithTTL(10*time.Second))
			if err != nil {
				return err
			}
			err = from.Do(all.Context(), func(ctx context.Context, h *lock.Hold) error {
				if err := account.use(ctx, p, h.Token(), workTime); err != nil {
					return err
				}
				err := from.Do(ctx, func(context.Context, *lock.Hold) error { return nil })
				c.check("deadlock", errors.Is(err, lock.ErrDeadlock) || c.excuses(err), "%v", err)
				return nil
			}, lock.Reentrant())
			return cmp.Or(err, p.frees(all.Unlock(ctx)))
		}, nil
	}
}
