package matrix

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
)

func init() {
	row(feature{
		name:     "sessions",
		packages: []string{"consensus/session"},
		workload: useSessions,
		promises: promises{
			"ephemeral": "An ephemeral key is deleted when its session ends.",
		},
	})
}

func useSessions(name string) program {
	return func(p *process) (step, error) {
		return func(ctx context.Context, c *call) error {
			s, err := p.Session(ctx, 10*time.Second)
			if err != nil {
				return err
			}
			key := name + "/" + c.id
			c.eventually("ephemeral", isAbsent(key))
			if _, err = p.KV("").Put(ctx, key, nil, kv.Ephemeral(s)); err == nil {
				err = pause(s.Context(), workTime)
			}
			return errors.Join(err, p.frees(s.Close(ctx)))
		}, nil
	}
}
