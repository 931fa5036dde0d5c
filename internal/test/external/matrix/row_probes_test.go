package matrix

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"
)

func init() {
	row(feature{
		name:     "probes",
		whenFull: goesOn,
		packages: []string{"node"},
		workload: useProbes,
		detail:   true,
		promises: promises{
			"live":   "/livez, /livez/replica, /report and /metrics answer with 200, also without a quorum or the permission monitor.",
			"ready":  "A node that has been ready stays ready while it reaches a quorum.",
			"scrape": "A scrape takes up to 2 s, and 3 s longer if the quorum is lost while it reads more than 100 queues.",
		},
	})
}

func useProbes(string) program {
	return func(p *process) (step, error) {
		handler := p.Handler()
		return func(ctx context.Context, c *call) error {
			get := func(path string) *httptest.ResponseRecorder {
				w := httptest.NewRecorder()
				handler.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil))
				return w
			}
			for _, path := range []string{"/livez", "/livez/replica", "/report", "/metrics"} {
				limit := 2 * time.Second
				if path == "/metrics" && c.manyQueues && c.mayRepeat() {
					limit += 3 * time.Second
				}
				began := time.Now()
				w := get(path)
				if abandoned(ctx) {
					return ctx.Err()
				}
				c.check("live", w.Code == http.StatusOK || p.stopping(), "%s: %s", path, w.Body)
				c.check("scrape", time.Since(began) <= limit, "%s took %v", path, time.Since(began))
			}
			stalled := c.stalled.Load()
			w := get("/readyz")
			if abandoned(ctx) {
				return ctx.Err()
			}
			noQuorum := stalled || c.stalled.Load() || strings.Contains(w.Body.String(), "no quorum")
			c.check("ready", w.Code == http.StatusOK || noQuorum || c.mayRepeat() || p.stopping(), "%s: %s", p.Name(), w.Body)
			return want(w.Code == http.StatusOK, "%s", w.Body)
		}, nil
	}
}
