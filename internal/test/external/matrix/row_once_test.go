package matrix

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "once",
		packages: []string{"consensus/once"},
		workload: useOnce,
		promises: promises{
			"http":     "Handler serves a request with an Idempotency-Key, for a node that may write its own names.",
			"once":     "The function runs again only if its node failed before the result was stored.",
			"replayed": "Later calls on any node get the stored result.",
			"reserved": "At a limit, Do is refused without running the function.",
		},
	})
}

func useOnce(name string) program {
	var charges tally
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			key := name + "/" + c.id
			pay := func(ctx context.Context, n *node.Node) (string, bool, error) {
				return once.Do(ctx, n, key, func(ctx context.Context, _ lock.Token) (string, error) {
					if err := pause(ctx, workTime); err != nil {
						return "", p.brief(err)
					}
					count := charges.add(key)
					c.check("once", count == 1 || c.mayRepeat(), "%s ran twice", key)
					return fmt.Sprint("receipt ", count), nil
				}, once.Input([]byte("19.99 EUR")))
			}
			receipt, _, err := pay(ctx, p.Node)
			c.check("reserved", !isAny(err, refusals) || charges.get(key) == 0, "the function ran: %v", err)
			if err != nil {
				return err
			}
			c.eventually("replayed", func(ctx context.Context, n *node.Node) error {
				again, replayed, err := pay(ctx, n)
				return cmp.Or(err, want(replayed && again == receipt, "%q, and at first %q", again, receipt))
			})
			request, response := httptest.NewRequestWithContext(ctx, http.MethodPost, "/pay", nil), httptest.NewRecorder()
			request.Header.Set("Idempotency-Key", c.id)
			created := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusCreated) })
			once.Handler(p.Node, func(*http.Request) string { return name }, created, once.KeyPrefix(name+"/")).ServeHTTP(response, request)
			refused := response.Code == http.StatusServiceUnavailable && p.allows(consensus.ErrOverloaded)
			c.check("http", response.Code == http.StatusCreated || refused || p.stopping() || p.allows(context.DeadlineExceeded), "status %d", response.Code)
			return nil
		}, nil
	}
}
