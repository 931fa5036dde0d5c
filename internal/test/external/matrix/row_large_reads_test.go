package matrix

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

func init() {
	row(feature{
		name:     "large_reads",
		packages: []string{"consensus/kv"},
		workload: useLargeReads,
		detail:   true,
		promises: promises{
			"answered": "A Stale read is answered if a voter is in touch with the leader, as a linearizable one is.",
		},
	})
}

func useLargeReads(string) program {
	const key = "app/catalog" // shared by all names, to keep the state small
	return func(p *process) (step, error) {
		store := p.KV("")
		return func(ctx context.Context, c *call) error {
			began := time.Now()
			_, err := store.Get(ctx, key)
			if errors.Is(err, kv.ErrNotFound) {
				return errOf(store.Put(ctx, key, make([]byte, 125<<10)))
			}
			if err != nil {
				return err
			}
			took := time.Since(began)
			brief, cancel := context.WithTimeout(ctx, took+6*time.Second)
			defer cancel()
			_, err = store.Get(brief, key, kv.Stale(time.Minute))
			c.check("answered", err == nil || c.mayRepeat() || p.stopping() || abandoned(ctx), "a linearizable read took %v: %v", took, err)
			return err
		}, nil
	}
}
