package gocronclatter_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/jonboulle/clockwork"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/gocronclatter"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

const period = 2 * time.Second

var everyPeriod = gocron.CronJob("*/2 * * * * *", true)

// skewedClock is ahead of the real one by skew.
type skewedClock struct {
	clockwork.Clock
	skew time.Duration
}

func skewed(by time.Duration) skewedClock { return skewedClock{clockwork.NewRealClock(), by} }

func (c skewedClock) Now() time.Time { return time.Now().Add(c.skew) }

// runs records the start of each run, by the clock of the scheduler that made it.
type runs struct {
	t    *testing.T
	work time.Duration

	mu      sync.Mutex
	started []time.Time
}

// schedule starts a scheduler with one job, and returns a function that shuts it down.
func (r *runs) schedule(job gocron.JobDefinition, clock skewedClock, distributed gocron.SchedulerOption) (stop func()) {
	s, err := gocron.NewScheduler(distributed, gocron.WithClock(clock), gocron.WithLocation(time.UTC), gocron.WithStopTimeout(time.Minute))
	require.NoError(r.t, err)
	_, err = s.NewJob(job, gocron.NewTask(func() {
		r.mu.Lock()
		r.started = append(r.started, clock.Now())
		r.mu.Unlock()
		time.Sleep(r.work)
	}), gocron.WithName("report"), gocron.WithEventListeners(gocron.AfterLockError(func(_ uuid.UUID, _ string, err error) {
		if !errors.Is(err, gocronclatter.ErrSkipped) {
			r.t.Log(err)
		}
	})))
	require.NoError(r.t, err)
	s.Start()
	stop = sync.OnceFunc(func() { require.NoError(r.t, s.Shutdown()) })
	r.t.Cleanup(stop)
	return stop
}

func (r *runs) withLocker(n *node.Node, job gocron.JobDefinition, skew time.Duration) (stop func()) {
	l, err := gocronclatter.NewLocker(n, "cron", period, gocronclatter.WithClock(skewed(skew).Now))
	require.NoError(r.t, err)
	return r.schedule(job, skewed(skew), gocron.WithDistributedLocker(l))
}

func (r *runs) withElector(n *node.Node, skew time.Duration) (stop func()) {
	e, err := gocronclatter.NewElector(r.t.Context(), n, "cron", gocronclatter.WithClock(skewed(skew).Now))
	require.NoError(r.t, err)
	r.t.Cleanup(e.Close)
	shutdown := r.schedule(everyPeriod, skewed(skew), gocron.WithDistributedElector(e))
	return func() {
		shutdown()
		e.Close()
	}
}

// steps returns the number of periods from each run to the next: 1 if no tick is repeated or missed.
func (r *runs) steps() (steps []int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := 1; i < len(r.started); i++ {
		steps = append(steps, int(r.started[i].Sub(r.started[i-1]).Round(period)/period))
	}
	return steps
}

func (r *runs) requireEveryTickOnce(least int) {
	r.t.Helper()
	steps := r.steps()
	require.GreaterOrEqual(r.t, len(steps), least)
	for _, step := range steps {
		require.Equal(r.t, 1, step, steps)
	}
}

// threeNodes returns a cluster shortly after a tick.
func threeNodes(t *testing.T) *nodetest.Cluster {
	c := nodetest.New(t, 3, nodetest.Configure(func(_ int, cfg *node.Config) { cfg.SessionTTL = 3 * time.Second }))
	time.Sleep(time.Until(time.Now().Truncate(period).Add(period + period/10)))
	return c
}

func TestTheLockerRunsEachTickOnce(t *testing.T) {
	for name, skews := range map[string][3]time.Duration{
		"equal clocks":               {},
		"skew within a period":       {period * 6 / 10, period * 3 / 10, 0},
		"skew of more than a period": {period * 47 / 10, 0, -period * 25 / 10},
		"skew of a few milliseconds": {2 * time.Millisecond, time.Millisecond, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, r := threeNodes(t), &runs{t: t}
				stop := r.withLocker(c.Node(0), everyPeriod, skews[0])
				r.withLocker(c.Node(1), everyPeriod, skews[1])
				r.withLocker(c.Node(2), everyPeriod, skews[2])
				time.Sleep(6 * period)
				stop()
				require.NoError(t, c.Node(0).Leave(t.Context())) // it is ahead, so it has run every tick so far
				time.Sleep(12 * period)
				r.requireEveryTickOnce(16 - int(skews[0]/period))
			})
		})
	}
}

func TestTheLockerRunsADurationJobOnceAPeriodWhateverThePhases(t *testing.T) {
	for _, apart := range []time.Duration{20 * time.Millisecond, period / 3, period * 4 / 10, period * 8 / 10} {
		synctest.Test(t, func(t *testing.T) {
			c, r := threeNodes(t), &runs{t: t}
			end := time.Now().Add(21*period - period*3/10)
			for i := range 3 {
				r.withLocker(c.Node(i), gocron.DurationJob(period), 0)
				time.Sleep(apart)
			}
			time.Sleep(time.Until(end))
			r.requireEveryTickOnce(19)
			require.Len(t, r.steps(), 19, apart)
		})
	}
}

func TestTheLockerSkipsTicksWhileARunLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := threeNodes(t), &runs{t: t, work: period * 5 / 2}
		for i := range 3 {
			r.withLocker(c.Node(i), everyPeriod, 0)
		}
		time.Sleep(10 * period)
		require.Equal(t, []int{3, 3, 3}, r.steps())
	})
}

func TestAClockFarAheadSuppressesTicksOnlyForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		ahead, err := gocronclatter.NewLocker(n, "cron", period, gocronclatter.WithClock(skewed(9000*time.Hour).Now))
		require.NoError(t, err)
		right, err := gocronclatter.NewLocker(n, "cron", period)
		require.NoError(t, err)
		held, err := ahead.Lock(t.Context(), "job")
		require.NoError(t, err)
		require.NoError(t, held.Unlock(t.Context()))
		time.Sleep(gocronclatter.MaxSkew)
		_, err = right.Lock(t.Context(), "job")
		require.ErrorIs(t, err, gocronclatter.ErrSkipped)
		time.Sleep(2 * period)
		_, err = right.Lock(t.Context(), "job")
		require.NoError(t, err)
	})
}

func TestAnyJobNameHasItsOwnTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		l, other := newLocker(t, n, period), newLocker(t, n, period)
		long := strings.Repeat("x", 2000)
		for _, job := range []string{"", "example.com/app.run.func1", "a\nb", "\xff", long + "1", long + "2"} {
			_, err := l.Lock(t.Context(), job)
			require.NoError(t, err)
			_, err = other.Lock(t.Context(), job)
			require.ErrorIs(t, err, gocronclatter.ErrSkipped)
		}
	})
}

func TestTheElectorRepeatsNoTickWhenALeaderWithASlowerClockTakesOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := threeNodes(t), &runs{t: t}
		stop := r.withElector(c.Node(0), period*23/10)
		r.withElector(c.Node(1), 0)
		r.withElector(c.Node(2), -period*4/10)
		time.Sleep(6 * period)
		stop()
		time.Sleep(8 * period)
		r.requireEveryTickOnce(10)
	})
}

func TestTheElectorFailsOverFromAnIsolatedLeaderAndCampaignsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := threeNodes(t), &runs{t: t}
		r.withElector(c.Node(0), 0)
		stop1, stop2 := r.withElector(c.Node(1), 0), r.withElector(c.Node(2), 0)
		time.Sleep(3 * period)
		c.Isolate(0)
		time.Sleep(8 * period)
		require.GreaterOrEqual(t, len(r.steps()), 5)
		c.Heal()
		time.Sleep(30 * time.Second)
		stop1()
		stop2()
		before := len(r.steps())
		time.Sleep(3 * period)
		require.Len(t, r.steps(), before+3)
		require.NotContains(t, r.steps(), 0)
	})
}

func TestBadArgumentsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		for _, name := range []string{"", "a\nb", strings.Repeat("x", 300)} {
			_, err := gocronclatter.NewLocker(n, name, period)
			require.ErrorIs(t, err, consensus.ErrInvalid)
			_, err = gocronclatter.NewElector(t.Context(), n, name)
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
		_, err := gocronclatter.NewLocker(n, "cron", 0)
		require.ErrorIs(t, err, consensus.ErrInvalid)

		_, err = n.KV("").Put(t.Context(), "taken", []byte("the application's"))
		require.NoError(t, err)
		_, err = gocronclatter.NewElector(t.Context(), n, "taken")
		require.ErrorContains(t, err, "choose another name")
	})
}

func TestNewElectorGivesUpWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		c.Isolate(0)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := gocronclatter.NewElector(ctx, c.Node(0), "cron")
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestALeaderWhoseClockWasFarAheadStopsItsSuccessorOnlyForMaxSkew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		wrong, err := gocronclatter.NewElector(t.Context(), n, "cron", gocronclatter.WithClock(skewed(24*time.Hour).Now))
		require.NoError(t, err)
		require.NoError(t, wrong.IsLeader(t.Context()))
		wrong.Close()
		right, err := gocronclatter.NewElector(t.Context(), n, "cron")
		require.NoError(t, err)
		defer right.Close()
		time.Sleep(gocronclatter.MaxSkew - time.Second)
		require.ErrorIs(t, right.IsLeader(t.Context()), gocronclatter.ErrSkipped)
		time.Sleep(2 * time.Second)
		require.NoError(t, right.IsLeader(t.Context()))
	})
}
