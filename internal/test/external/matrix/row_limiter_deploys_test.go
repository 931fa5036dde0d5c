package matrix

import (
	"context"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/limit"
)

func init() {
	row(feature{
		name:     "limiter_deploys",
		whenFull: goesOn,
		packages: []string{"consensus/limit"},
		workload: useLimiterDeploys,
		detail:   true,
		promises: promises{
			"serves":   "Handler and Adopt keep deciding when the stored limit is another, also without the permission manage.",
			"deadline": "Handler answers within 5 s.",
			"once":     "A call with a OnceKey gets the first result from any process, also one with a newer limit.",
		},
	})
}

func useLimiterDeploys(name string) program {
	return func(p *process) (step, error) {
		old := p.Limiter(name, limit.Limit{Rate: 100, OnMismatch: limit.UseStored})
		deployed := p.Limiter(name, limit.Limit{Rate: 200, OnMismatch: limit.Adopt})
		handler := limit.Handler(p.Limiter(name, limit.Limit{Rate: 50}), func(*http.Request) string { return "" }, http.NotFoundHandler())
		return func(ctx context.Context, c *call) error {
			w, began := httptest.NewRecorder(), time.Now()
			handler.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
			c.check("deadline", time.Since(began) <= 5*time.Second, "took %v", time.Since(began))
			c.check("serves", w.Code == http.StatusNotFound || w.Code == http.StatusServiceUnavailable && c.excuses(consensus.ErrNoQuorum), "status %d", w.Code)
			key := limit.OnceKey(name + "/" + c.id)
			first, err := old.Allow(ctx, "", 1, key)
			if err != nil {
				return err
			}
			again, err := deployed.Allow(ctx, "", 1, key)
			c.check("once", again == first || c.excuses(err), "%+v, at first %+v: %v", again, first, err)
			return deployed.Wait(ctx, "", 1)
		}, nil
	}
}
