package shard_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/shard"
)

func TestManySmallGroupsSpreadOverTheNodes(t *testing.T) {
	testsize.LargeRaced(t)
	for name, gap := range map[string]time.Duration{"that start together": 0, "that join one by one": time.Second} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, 3, oneShard, func(f *fleet) {
				var loads [3]atomic.Int32
				for i := range loads {
					for topic := range 24 {
						g, err := shard.Open(f.Node(i), fmt.Sprint("topic-", topic), f.cfg)
						require.NoError(f, err)
						f.runs.Go(func() {
							_ = g.Run(f.Context(), func(ctx context.Context, s *shard.Shard) error {
								loads[i].Add(1)
								defer loads[i].Add(-1)
								return idle(ctx, "", s)
							})
						})
					}
					pass(gap)
				}
				pass(time.Second)
				for i := range loads {
					assert.InDelta(f, 8, loads[i].Load(), 6, "n%d", i)
				}
			})
		})
	}
}
