package matrix

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"

	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "admin",
		whenFull: goesOn,
		packages: []string{"node", "membership"},
		workload: useAdmin,
		grants:   []node.Role{{Admin: true}},
		promises: promises{
			"vacancy": "The metrics show an election that has lost its leader, for as long as the cluster remembers its name.",
			"raise":   "An operator can raise a limit when one is reached.",
		},
	})
}

func useAdmin(name string) program {
	var vacated atomic.Bool
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			err := p.Admin().SetLimit(ctx, node.LimitIdleNames, 20_000)
			c.check("raise", !isAny(err, refusals), "%v", err)
			if err := cmp.Or(err, errOf(p.Admin().Report(ctx))); err != nil {
				return err
			}
			if !vacated.Load() {
				if err := vacate(ctx, c, name); err != nil {
					return err
				}
				vacated.Store(true)
			}
			alive := 0
			for m := range p.Members() {
				if m.State == membership.StateAlive {
					alive++
				}
			}
			return want(alive == 3, "%d members are alive", alive)
		}, nil
	}
}

// vacate leads one election and resigns from another of the same class.
func vacate(ctx context.Context, c *call, name string) error {
	l, err := c.Election(name+"/vacant").Campaign(ctx, nil)
	if err != nil {
		return err
	}
	if err := cmp.Or(l.Resign(ctx), errOf(c.Election(name+"/"+c.id).Campaign(ctx, nil))); err != nil {
		return err
	}
	c.eventually("vacancy", func(ctx context.Context, n *node.Node) error {
		page := httptest.NewRecorder()
		n.Handler().ServeHTTP(page, httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil))
		_, rest, found := strings.Cut(page.Body.String(), `clatter_election_vacant_seconds{class="app"} `)
		shown := found && !strings.HasPrefix(rest, "0\n")
		return want(shown || c.mayRepeat() || c.evicting.Load(), "no vacancy is shown")
	})
	return nil
}
