package nodetest_test

import (
	"bytes"
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

func statsOfKey(t *testing.T, q *workqueue.Queue[string], key string) workqueue.KeyStats {
	t.Helper()
	s, err := q.KeyStats(t.Context(), key)
	require.NoError(t, err)
	return s
}

func TestEachKeyStartsAtItsOwnRateAndSaysSo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := workqueue.Config{RatePerKey: workqueue.Rate{Starts: 1, Burst: 1}}
		q := handle(t, nodetest.Single(t), cfg, workqueue.Workers{N: 4}, succeed)
		gold := workqueue.Overrides{RatePerKey: workqueue.Rate{Starts: 5, Per: time.Second, Burst: 1}, MaxReadyPerKey: workqueue.Unlimited}
		require.NoError(t, q.OverrideKey(t.Context(), "gold", gold))
		last := submit(t, q, 20, workqueue.FairKey("plain"))[19]
		submit(t, q, 20, workqueue.FairKey("gold"))
		time.Sleep(2500 * time.Millisecond)

		require.Equal(t, workqueue.KeyStats{Unstarted: 17}, statsOfKey(t, q, "plain"))
		require.Equal(t, workqueue.KeyStats{Unstarted: 7, Overrides: gold}, statsOfKey(t, q, "gold"))
		s := statsOfQueue(t, q)
		require.Equal(t, []int{0, 24, 24, 0}, []int{s.Ready, s.Waiting, s.Throttled, int(s.Oldest)})

		info, err := q.Info(t.Context(), last)
		require.NoError(t, err)
		require.Equal(t, []string{"rate", "plain"}, []string{string(info.Waiting.Reason), info.Waiting.Key})
	})
}

func TestANodeStartsNoTaskOfAKeyThatItsHandlerHasPaused(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	for _, link := range []memnet.Rule{{}, {Delay: 20 * time.Millisecond, Jitter: 20 * time.Millisecond}} {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3, nodetest.Links(link))
			var starts atomic.Int32
			follower := c.Node((c.Index(c.WaitLeader(t.Context())) + 1) % 3)
			q := handle(t, follower, workqueue.Config{MaxAttempts: 1}, workqueue.Workers{N: 1}, func(_ context.Context, task *workqueue.Task[string]) error {
				time.Sleep(time.Millisecond)
				if starts.Add(1)%100 == 0 {
					task.PauseKey(math.MaxInt64)
				}
				return nil
			})
			submit(t, q, 500, workqueue.FairKey("a"))

			for round := 1; round <= 5; round++ {
				time.Sleep(3 * time.Second)
				require.EqualValues(t, 100*round, starts.Load())
				require.NoError(t, q.ResumeKey(t.Context(), "a"))
			}
			require.Equal(t, 500, statsOfQueue(t, q).Succeeded)
		})
	}
}

func TestAHungHandlerBlocksItsKeyOnlyIfTheKeysOwnConcurrencyIsOne(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ ofQueue, own, starts int }{{4, 1, 1}, {1, 2, 3}} {
		synctest.Test(t, func(t *testing.T) {
			var starts atomic.Int32
			cfg := workqueue.Config{Timeout: time.Second, ConcurrencyPerKey: c.ofQueue, MaxAttempts: 1}
			q := handle(t, nodetest.Single(t), cfg, workqueue.Workers{N: 4}, func(context.Context, *workqueue.Task[string]) error {
				starts.Add(1)
				<-t.Context().Done()
				return nil
			})
			require.NoError(t, q.OverrideKey(t.Context(), "a", workqueue.Overrides{ConcurrencyPerKey: c.own}))
			submit(t, q, 3, workqueue.FairKey("a"))
			time.Sleep(time.Minute)
			require.EqualValues(t, c.starts, starts.Load())
		})
	}
}

func TestAReservationPausesItsKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := leaveQueue(t, nodetest.Single(t), "jobs", workqueue.Config{})
		submit(t, q, 2, workqueue.FairKey("a"))
		r, err := q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		r.PauseKey(time.Hour)
		r.PauseKey(time.Second)
		require.NoError(t, r.Nack(t.Context(), errors.New("429")))
		require.WithinDuration(t, time.Now().Add(time.Hour), statsOfKey(t, q, "a").PausedUntil, time.Second)
	})
}

// Concurrent submits share a command, and a refusal for lack of room also answers those that wait behind it.
func TestAFullKeyRefusesNoCallerOfAnotherKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Links(memnet.Rule{Delay: 5 * time.Millisecond}))
		q := leaveQueue(t, c.Node(0), "jobs", workqueue.Config{MaxReadyPerKey: 100})
		submit(t, q, 100, workqueue.FairKey("noisy"))

		var callers sync.WaitGroup
		for i := range 400 {
			callers.Go(func() {
				time.Sleep(time.Duration(i) * 100 * time.Microsecond)
				if i%4 == 3 {
					assert.NoError(t, errorOf(q.Submit(t.Context(), "", workqueue.FairKey("quiet"))))
					return
				}
				err := errorOf(q.Submit(t.Context(), "", workqueue.FairKey("noisy")))
				assert.ErrorIs(t, err, workqueue.ErrFull)
				assert.ErrorContains(t, err, `at most 100 tasks of fair key "noisy" that are not started (MaxReadyPerKey)`)
			})
		}
		callers.Wait()
	})
}

func TestAnInterruptedDeleteKeyGoesOnWithRetry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		var stopped atomic.Bool
		q := handle(t, n, workqueue.Config{ConcurrencyPerKey: 1}, workqueue.Workers{N: 2}, func(ctx context.Context, task *workqueue.Task[string]) error {
			if task.Payload == "done" {
				return nil
			}
			<-ctx.Done()
			time.Sleep(5 * time.Second)
			task.PauseKey(time.Hour)
			stopped.Store(true)
			return nil
		})
		key := workqueue.FairKey("PRIVATE key")
		require.NoError(t, errorOf(q.Submit(t.Context(), "done", key, workqueue.Unique("PRIVATE window", time.Hour))))
		submit(t, q, 5000, key)
		other := submit(t, q, 1, workqueue.FairKey("other"), workqueue.Delay(time.Hour))[0]
		time.Sleep(time.Second)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		unknown, ok := errors.AsType[*consensus.UnknownError](q.DeleteKey(ctx, "PRIVATE key"))
		require.True(t, ok)
		require.NoError(t, unknown.Retry(t.Context()))
		require.True(t, stopped.Load())

		var backup bytes.Buffer
		require.NoError(t, n.Admin().Snapshot(t.Context(), &backup))
		require.Zero(t, bytes.Count(backup.Bytes(), []byte("PRIVATE")))
		require.NoError(t, errorOf(q.Info(t.Context(), other)))
	})
}

func TestInvalidCallsOnAKeyAreRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, volatile := leaveQueue(t, n, "q", workqueue.Config{}), leaveQueue(t, n, "v", workqueue.Config{Mode: workqueue.Volatile})
		for text, err := range map[string]error{
			"fair key is empty":           q.DeleteKey(t.Context(), ""),
			"has control characters":      q.ResumeKey(t.Context(), "a\n"),
			"the pause is not positive":   q.PauseKey(t.Context(), "a", 0),
			"a number without a unit":     q.PauseKey(t.Context(), "a", 30),
			"a limit of the whole queue":  q.OverrideKey(t.Context(), "a", workqueue.Overrides{Concurrency: 1}),
			"RatePerKey has no Starts":    q.OverrideKey(t.Context(), "a", workqueue.Overrides{RatePerKey: workqueue.Rate{Burst: 1}}),
			"MaxReadyPerKey is negative":  q.OverrideKey(t.Context(), "a", workqueue.Overrides{MaxReadyPerKey: -1}),
			"FairKey needs a durable":     volatile.PauseKey(t.Context(), "a", time.Second),
			"MaxReadyPerKey needs a dura": errorOf(workqueue.Open[string](n, "w", workqueue.Config{Mode: workqueue.Volatile, MaxReadyPerKey: 1})),
		} {
			assert.ErrorIs(t, err, consensus.ErrInvalid)
			assert.ErrorContains(t, err, text)
		}
	})
}
