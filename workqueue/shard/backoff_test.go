package shard_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue/shard"
)

func TestAShardThatFailsOnEveryNodeBacksOffAndStillTriesThemAll(t *testing.T) {
	inFleet(t, 3, shard.Config{Count: 1, Backoff: 100 * time.Millisecond}, func(f *fleet) {
		calls := make(chan string, 1000)
		f.work = func(_ context.Context, node string, _ *shard.Shard) error {
			calls <- node
			return errors.New("the database is down")
		}
		f.start(0, 1, 2)
		pass(5 * time.Second)
		f.started()
		pass(20 * time.Second)
		// Each node makes three calls, with two pauses of at least 2.4 s.
		require.LessOrEqual(f, f.started()["0"], 15)
		tried := map[string]bool{}
		for len(calls) > 0 {
			tried[<-calls] = true
		}
		require.Len(f, tried, 3)
	})
}
