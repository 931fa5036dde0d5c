package matrix

import (
	"cmp"
	"context"
	"errors"

	"github.com/clatter-go/clatter/consensus/lock"
)

func init() {
	row(feature{
		name:     "downgrades",
		whenFull: goesOn,
		packages: []string{"consensus/lock"},
		workload: useDowngrades,
		detail:   true,
		promises: promises{
			"exclusive": "No writer enters between a write hold and the end of the read hold that Downgrade makes of it.",
			"tokens":    "The read hold has the next token.",
			"not-lost":  "Downgrade reports ErrLost only if the lease was lost.",
		},
	})
}

func useDowngrades(name string) program {
	var index resource
	return func(p *process) (step, error) {
		mutex := p.RWMutex(name)
		return func(ctx context.Context, c *call) error {
			write, err := mutex.Lock(ctx)
			if err != nil {
				return err
			}
			if err := index.use(write.Context(), p, write.Token(), workTime); err != nil {
				return errors.Join(err, write.Unlock(ctx))
			}
			read, err := mutex.Downgrade(ctx, write)
			if errors.Is(err, lock.ErrLost) {
				c.check("not-lost", c.excuses(err), "%v", err)
				return errNotYet
			}
			if err != nil {
				return p.frees(err)
			}
			return cmp.Or(index.use(read.Context(), p, read.Token(), workTime/10), read.Verify(ctx), p.frees(read.Unlock(ctx)))
		}, nil
	}
}
