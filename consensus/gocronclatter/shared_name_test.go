package gocronclatter_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/gocronclatter"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

func newLocker(t *testing.T, n *node.Node, period time.Duration, opts ...gocronclatter.Option) *gocronclatter.Locker {
	l, err := gocronclatter.NewLocker(n, "cron", period, opts...)
	require.NoError(t, err)
	return l
}

func TestJobsOfOneFunctionEachRunOnceATickAndTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running, mu sync.Mutex
		count := map[string]int{}
		report := func(tenant string) {
			if assert.True(t, running.TryLock(), "two runs overlap") {
				defer running.Unlock()
			}
			time.Sleep(period / 5)
			mu.Lock()
			defer mu.Unlock()
			count[tenant]++
		}

		c := threeNodes(t)
		for i := range 3 {
			s, err := gocron.NewScheduler(gocron.WithDistributedLocker(newLocker(t, c.Node(i), period)))
			require.NoError(t, err)
			for _, tenant := range []string{"north", "south", "west"} {
				_, err := s.NewJob(everyPeriod, gocron.NewTask(report, tenant))
				require.NoError(t, err)
			}
			s.Start()
			t.Cleanup(func() { require.NoError(t, s.Shutdown()) })
		}

		time.Sleep(5*period + period*8/10)
		mu.Lock()
		defer mu.Unlock()
		require.Equal(t, map[string]int{"north": 5, "south": 5, "west": 5}, count)
	})
}

func TestTheOwnerOfATickLetsNoCallRunTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, start := nodetest.Single(t), time.Now()
		var now time.Time
		clock := gocronclatter.WithClock(func() time.Time { return now })
		owner, other := newLocker(t, n, time.Hour, clock), newLocker(t, n, time.Hour, clock)

		for _, call := range []struct {
			what   string
			locker *gocronclatter.Locker
			at     time.Duration
			want   error
		}{
			{"the tick", owner, 0, nil},
			{"the tick before, after the clock was set back", owner, -time.Hour, gocronclatter.ErrSkipped},
			{"a second job at the end of the tick", owner, 45*time.Minute - time.Millisecond, nil},
			{"that job on a slower node", other, 45*time.Minute + time.Millisecond, gocronclatter.ErrSkipped},
			{"the next tick", other, time.Hour, nil},
			{"that tick on the former owner", owner, time.Hour, gocronclatter.ErrSkipped},
		} {
			now = start.Add(call.at)
			held, err := call.locker.Lock(t.Context(), "job")
			require.ErrorIs(t, err, call.want, call.what)
			if err == nil {
				require.NoError(t, held.Unlock(t.Context()))
			}
		}
	})
}
