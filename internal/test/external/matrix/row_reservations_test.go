package matrix

import (
	"context"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
)

func init() {
	row(feature{
		name:     "reservations",
		packages: []string{"consensus/kv"},
		workload: useReservations,
		detail:   true,
		promises: promises{
			"reserved": "After Reserve, the guarded Put succeeds however full the cluster is.",
		},
	})
}

func useReservations(name string) program {
	return func(p *process) (step, error) {
		store := p.KV(name + "/")
		return func(ctx context.Context, c *call) error {
			return p.Mutex(name+"/"+c.id).Do(ctx, func(ctx context.Context, h *lock.Hold) error {
				if err := store.Reserve(ctx, c.id, h); err != nil {
					return err
				}
				if err := pause(ctx, workTime); err != nil {
					return err
				}
				_, err := store.Put(ctx, c.id, []byte("result"), kv.Guard(h))
				c.check("reserved", !isAny(err, refusals), "%v", err)
				return err
			}, lock.WithTTL(10*time.Second))
		}, nil
	}
}
