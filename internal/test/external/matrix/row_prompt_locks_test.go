package matrix

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
)

func init() {
	row(feature{
		name:     "prompt_locks",
		whenFull: goesOn,
		packages: []string{"consensus/lock"},
		workload: usePromptLocks,
		detail:   true,
		promises: promises{
			"locks-ahead":     "Grants and unlocks go ahead of bulk writes.",
			"fences-ahead":    "So do fences.",
			"elections-ahead": "So do Campaign, Confirm and Resign.",
			"sessions-ahead":  "So do opening and closing a session.",
		},
	})
}

func usePromptLocks(name string) program {
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			own := name + "/" + c.id
			calls := map[string]func() error{
				"locks-ahead": func() error {
					return p.Mutex(own).Do(ctx, func(ctx context.Context, h *lock.Hold) error { return h.Verify(ctx) })
				},
				"fences-ahead": func() error {
					return p.Fence().Run(ctx, name+"/"+p.Name(), 1, func(context.Context) error { return nil })
				},
				"elections-ahead": func() error {
					return p.Election(own).Run(ctx, func(ctx context.Context, l *election.Leadership) error { return l.Confirm(ctx) })
				},
				"sessions-ahead": func() error {
					s, err := p.Session(ctx, 10*time.Second)
					if err != nil {
						return err
					}
					return s.Close(ctx)
				},
			}
			names, began := slices.Sorted(maps.Keys(calls)), time.Now()
			return together(len(names), func(i int) error {
				err := calls[names[i]]()
				c.check(names[i], time.Since(began) < 8*time.Second || c.mayRepeat(), "took %v: %v", time.Since(began), err)
				return err
			})
		}, nil
	}
}
