package api_test

import (
	"math"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	"github.com/clatter-go/clatter/workqueue"
)

// reserveFor waits for a task of "q", under a session that outlasts the wait.
func (c client) reserveFor(wait time.Duration) reply {
	session := c.ok("OpenSession", `{"ttlMs":60000}`).get("session")
	return c.ok("ReserveTask", `{"session":%q,"queue":"q","waitMs":%d}`, session, wait.Milliseconds())
}

func TestEveryEndOfAnAttemptCanPauseItsKey(t *testing.T) {
	t.Parallel()
	for _, end := range []string{`"result":1`, `"error":"429"`, `"dead":"410"`, `"discard":""`, `"snoozeMs":0`} {
		t.Run(end, func(t *testing.T) {
			onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
				q := openInts(t, n, workqueue.Config{})
				submitInt(t, q, workqueue.FairKey("a"))
				submitInt(t, q, workqueue.FairKey("a"))
				task := c.reserveFor(time.Second).get("task.reservation")
				for range 2 { // a repeat changes nothing
					c.ok("FinishTask", `{"reservation":%q,%s,"pauseKeyMs":8000}`, task, end)
					synctest.Sleep(time.Second)
				}
				c.fails("invalid", "FinishTask", `{"reservation":%q,%s,"pauseKeyMs":9000}`, task, end)

				other := submitInt(t, q, workqueue.FairKey("b"))
				require.Equal(t, string(other), c.reserveFor(time.Second).get("task.id"))
				require.Empty(t, c.reserveFor(5*time.Second).get("task"))
				require.NotEmpty(t, c.reserveFor(2*time.Second).get("task"))
			})
		})
	}
}

func TestAHugePauseOfAKeyIsIndefinite(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		q := openInts(t, n, workqueue.Config{})
		require.NoError(t, q.PauseKey(t.Context(), "model", math.MaxInt64))
		model, err := q.KeyStats(t.Context(), "model")
		require.NoError(t, err)

		for _, ms := range []string{"4398046511104", "18446744073709551615"} {
			submitInt(t, q, workqueue.FairKey(ms))
			task := c.reserveFor(time.Second).get("task.reservation")
			c.ok("FinishTask", `{"reservation":%q,"snoozeMs":0,"pauseKeyMs":%q}`, task, ms)
			stats, err := q.KeyStats(t.Context(), ms)
			require.NoError(t, err)
			require.Equal(t, model.PausedUntil, stats.PausedUntil)
		}
	})
}

func TestARefusedFinishPausesNoKey(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		q := openInts(t, n, workqueue.Config{})
		submitInt(t, q, workqueue.FairKey("a"))
		task := c.reserveFor(time.Second).get("task.reservation")
		for fields, cause := range map[string]string{
			`"pauseKeyMs":-1`:                        "pauseKeyMs",
			`"pauseKeyMs":9000,"retryAfterMs":0`:     "retry_after_ms needs an error",
			`"pauseKeyMs":9000,"resultJson":"{"`:     "JSON",
			`"error":"429","retryAfterMs":"shortly"`: "retryAfterMs",
		} {
			refusal := <-c.start("FinishTask", `{"reservation":%q,%s}`, task, fields)
			require.Equal(t, "invalid_argument", refusal.get("code"), fields)
			require.Contains(t, refusal.get("message"), cause)
		}

		c.ok("FinishTask", `{"reservation":%q,"snoozeMs":0}`, task)
		require.NotEmpty(t, c.reserveFor(time.Second).get("task"))
	})
}

func TestRetryAfterReplacesTheBackoffAndUsesAnAttempt(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		submitted := time.Now()
		submitInt(t, openInts(t, n, workqueue.Config{}), workqueue.MaxAttempts(4))
		task := c.reserveFor(time.Second)

		for i, wait := range []time.Duration{9 * time.Second, 0} {
			c.ok("FinishTask", `{"reservation":%q,"error":"429","retryAfterMs":%d}`, task.get("task.reservation"), wait.Milliseconds())
			failed := time.Now()
			task = c.reserveFor(10 * time.Second)
			require.WithinDuration(t, failed.Add(wait), time.Now(), 200*time.Millisecond)
			require.Equal(t, strconv.Itoa(i+2), task.get("task.attempt"))
		}

		ms, err := strconv.ParseInt(task.get("task.submittedUnixMs"), 10, 64)
		require.NoError(t, err)
		require.WithinDuration(t, submitted, time.UnixMilli(ms), time.Second)

		c.ok("FinishTask", `{"reservation":%q,"error":"429","retryAfterMs":"18446744073709551615"}`, task.get("task.reservation"))
		require.Empty(t, c.reserveFor(10*time.Second).get("task"))
	})
}
