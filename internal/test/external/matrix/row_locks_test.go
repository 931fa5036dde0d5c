package matrix

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

var lockPromises = promises{
	"exclusive": "A holder's context ends before the next holder is granted the lock.",
	"tokens":    "Fencing tokens only increase.",
	"released":  "A lock is free when its callers have returned.",
}

func init() {
	row(feature{
		name:     "locks",
		whenFull: updates,
		packages: []string{"consensus/lock"},
		workload: useLocks,
		promises: lockPromises,
	})
}

func useLocks(name string) program {
	var invoice, slot resource
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			c.eventually("released", isFree(name))
			err := p.Mutex(name).Do(ctx, func(ctx context.Context, h *lock.Hold) error {
				if err := invoice.use(ctx, p, h.Token(), workTime); err != nil {
					return p.brief(err)
				}
				return p.underLease(p.Fence().Run(ctx, name, h.Token(), func(ctx context.Context) error {
					return errOf(p.KV(name).Put(ctx, "/paid", nil, kv.Guard(h)))
				}))
			}, lock.WithOwner("billing"), lock.WithLockDelay(time.Second))
			if err != nil {
				return err
			}
			return together(3, func(int) error {
				h, err := p.Semaphore(name, 3).Acquire(ctx, 2)
				if err != nil {
					return err
				}
				return errors.Join(slot.use(h.Context(), p, 0, workTime/10), p.frees(h.Unlock(ctx)))
			})
		}, nil
	}
}

// isFree returns a test for call.eventually that passes if nobody has the lock or waits for it.
func isFree(name string) func(context.Context, *node.Node) error {
	return func(ctx context.Context, n *node.Node) error {
		info, err := n.Mutex(name).Info(ctx)
		return cmp.Or(err, want(info.Holding+info.Waiting == 0, "%+v", info))
	}
}
