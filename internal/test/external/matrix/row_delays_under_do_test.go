package matrix

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/session"
)

func init() {
	row(feature{
		name:        "delays_under_do",
		whenFull:    goesOn,
		packages:    []string{"consensus/lock"},
		workload:    useDelaysUnderDo,
		detail:      true,
		interrupted: true,
		promises: promises{
			"delayed": "A lock that was lost under Do, because its session expired, stays taken for its lock delay.",
		},
	})
}

func useDelaysUnderDo(name string) program {
	const delay = 30 * time.Second
	return func(p *process) (step, error) {
		var holding atomic.Bool
		var lostAt time.Time
		p.loop(func(ctx context.Context) error {
			return p.Mutex(name+"/"+p.Name()).Do(ctx, func(ctx context.Context, _ *lock.Hold) error {
				p.check("delayed", time.Since(lostAt) >= delay, "granted %v after the loss", time.Since(lostAt))
				holding.Store(true)
				defer holding.Store(false)
				cause := pause(ctx, time.Hour)
				if errors.Is(cause, consensus.ErrSessionExpired) && !errors.As(cause, new(*session.EndedError)) {
					lostAt = time.Now()
				}
				return cause
			}, lock.WithLockDelay(delay))
		})
		return func(context.Context, *call) error { return want(holding.Load(), "the lock is not held") }, nil
	}
}
