package matrix

import (
	"cmp"
	"context"
	"time"

	"github.com/clatter-go/clatter/workqueue/shard"
)

func init() {
	row(feature{
		name:        "shards",
		whenFull:    goesOn,
		packages:    []string{"workqueue/shard"},
		workload:    useShards,
		interrupted: true,
		promises: promises{
			"exclusive": "A function's context ends before another node gets its shard.",
			"tokens":    "The tokens of a shard only increase.",
		},
	})
}

func useShards(name string) program {
	var partitions [2]resource
	return func(p *process) (step, error) {
		g, err := shard.Open(p.Node, name, shard.Config{Count: len(partitions)})
		if err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error {
			return g.Run(ctx, func(ctx context.Context, s *shard.Shard) error {
				if err := s.Checkpoint(ctx, []byte(p.Name())); err != nil {
					return p.frees(err)
				}
				return partitions[s.Index()].use(ctx, p, s.Token(), time.Hour)
			})
		})
		return func(ctx context.Context, _ *call) error {
			s, err := g.Status(ctx)
			if spread := s.States[shard.Running] == len(partitions) && s.Shards[0].Owner != s.Shards[1].Owner; !spread {
				return cmp.Or(except(err, shard.ErrNotFound), want(false, "the shards are %+v", s.Shards))
			}
			owner, err := g.Owner(ctx, "0")
			return cmp.Or(except(err, shard.ErrNoOwner), want(owner.Node == s.Shards[0].Owner, "the view has %+v", owner))
		}, nil
	}
}
