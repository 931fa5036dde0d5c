package matrix

import (
	"context"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/limit"
)

func init() {
	row(feature{
		name:     "limiters",
		whenFull: goesOn,
		packages: []string{"consensus/limit"},
		workload: useLimiters,
		promises: promises{
			"bounded": "A limiter never admits more than its burst plus what its rate refills.",
		},
	})
}

func useLimiters(name string) program {
	const burst = 3
	var admitted tally
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			for _, mode := range []limit.Mode{limit.Leased, limit.Strict} {
				prefix := fmt.Sprint(name, "/", mode)
				daily := p.Limiter(prefix+"/daily", limit.Limit{Rate: 1, Per: 24 * time.Hour, Burst: burst, Mode: mode})
				decision, err := daily.Allow(ctx, "customer", 1)
				if err != nil {
					return err
				}
				c.check("bounded", !decision.OK || c.undone() || admitted.add(prefix) <= burst, "%s admitted more than %d", prefix, burst)
				api := p.Limiter(prefix+"/api", limit.Limit{Rate: 10, Mode: mode, OnMismatch: limit.Adopt})
				if err := api.Wait(ctx, "customer", 1); err != nil {
					return err
				}
			}
			return nil
		}, nil
	}
}
