package matrix

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
)

func init() {
	row(feature{
		name:     "once_waiters",
		packages: []string{"consensus/once"},
		workload: useOnceWaiters,
		detail:   true,
		promises: promises{
			"once":     "Concurrent calls run the function once, also if it fails with a final error.",
			"replayed": "A stored error is replayed, also at a limit, and other input gets ErrKeyReused.",
		},
	})
}

func useOnceWaiters(name string) program {
	errDeclined := errors.New("card declined")
	return func(p *process) (step, error) {
		var stored string
		return func(ctx context.Context, c *call) error {
			var runs atomic.Int64
			pay := func(key, amount string) error {
				_, _, err := once.Do(ctx, p.Node, key, func(ctx context.Context, _ lock.Token) (int, error) {
					if err := pause(ctx, workTime); err != nil {
						return 0, err
					}
					runs.Add(1)
					return 0, errDeclined
				}, once.Input([]byte(amount)), once.CacheErrors(func(err error) bool { return errors.Is(err, errDeclined) }))
				return err
			}
			if stored != "" && !c.mayRepeat() {
				err := pay(stored, "20 EUR")
				c.check("replayed", errors.Is(err, once.ErrKeyReused) || c.excuses(err) && !isAny(err, refusals), "%v", err)
			}
			var replays atomic.Int64
			key := name + "/" + c.id
			err := together(3, func(i int) error {
				<-time.After(time.Duration(i) * time.Millisecond)
				err := pay(key, "10 EUR")
				if errors.As(err, new(*once.ResultError)) {
					replays.Add(1)
					return nil
				}
				return except(err, errDeclined)
			})
			c.check("once", runs.Load() <= 1 || c.mayRepeat(), "%d runs", runs.Load())
			if replays.Load() > 0 {
				stored = key
			}
			return err
		}, nil
	}
}
