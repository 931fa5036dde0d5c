package matrix

import (
	"context"
	"fmt"
	"time"
)

func init() {
	row(feature{
		name:     "many_locks",
		whenFull: goesOn,
		packages: []string{"consensus/lock"},
		workload: useManyLocks,
		detail:   true,
		promises: promises{
			"locks-ahead": "LockAll goes ahead of bulk writes if the request has at most 4 KiB.",
		},
	})
}

func useManyLocks(name string) program {
	var paths []string
	for i := range 15 {
		paths = append(paths, fmt.Sprintf("%s/%0240d", name, i))
	}
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			<-time.After(time.Duration(c.began%100) * time.Millisecond) // the names take turns
			began := time.Now()
			h, err := p.LockAll(ctx, paths)
			c.check("locks-ahead", time.Since(began) < 8*time.Second || c.mayRepeat(), "took %v: %v", time.Since(began), err)
			if err != nil {
				return err
			}
			return p.frees(h.Unlock(ctx))
		}, nil
	}
}
