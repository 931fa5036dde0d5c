package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// carrying returns hooks that give every task what carry has at the time.
func carrying(carry map[string]string) observe.Hooks {
	return observe.Hooks{Submit: func(ctx context.Context, t observe.Task) (context.Context, func(string, error)) {
		maps.Copy(t.Carry, carry)
		return ctx, nil
	}}
}

// largestCarry has exactly observe.MaxCarry bytes when it is encoded.
func largestCarry() map[string]string {
	return map[string]string{"k": strings.Repeat("\xff", observe.MaxCarry-4)}
}

func succeed(context.Context, *workqueue.Task[string]) error { return nil }

func requireDropped(t *testing.T, n *node.Node, tasks int) {
	t.Helper()
	_, page := served(t, n, "/metrics")
	require.Regexp(t, fmt.Sprintf(`\nclatter_task_carry_dropped_total\{[^}]*queue="jobs"[^}]*\} %d\n`, tasks), page)
}

func inBothModes(t *testing.T, test func(t *testing.T, cfg workqueue.Config)) {
	for _, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
		t.Run(mode.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, workqueue.Config{Mode: mode, MaxAttempts: 2}) })
		})
	}
}

func TestACarrySurvivesRetriesAndRedriveOnAnotherNode(t *testing.T) {
	inBothModes(t, func(t *testing.T, cfg workqueue.Config) {
		var log hookLog
		carry := map[string]string{"trace": "1", "": "", "tenant": "\x00é"}
		c := nodetest.New(t, 2, withHooks(carrying(carry), log.hooks()))
		q := leaveQueue(t, c.Node(0), "jobs", cfg)
		id, err := q.Submit(t.Context(), "")
		require.NoError(t, err)
		handle(t, c.Node(1), cfg, workqueue.Workers{}, func(context.Context, *workqueue.Task[string]) error { return errors.New("failed") })
		require.NoError(t, errorOf(q.Wait(t.Context(), id)))
		attempts := 2
		if cfg.Mode == workqueue.Durable {
			require.NoError(t, errorOf(q.Redrive(t.Context(), workqueue.Filter{IDs: []workqueue.TaskID{id}})))
			require.NoError(t, errorOf(q.Wait(t.Context(), id)))
			attempts = 4
		}
		require.Len(t, log.of("attempt"), attempts)
		for _, e := range log.of("attempt") {
			require.Equal(t, carry, e.task.Carry)
			require.Equal(t, "n1", e.task.Node)
		}
	})
}

func TestACarryThatCannotTravelIsDroppedAndCounted(t *testing.T) {
	inBothModes(t, func(t *testing.T, cfg workqueue.Config) {
		var log hookLog
		carry := largestCarry()
		c := nodetest.New(t, 2, withHooks(carrying(carry), log.hooks()))
		n := c.Node(0)
		q := leaveQueue(t, n, "jobs", cfg)
		handle(t, c.Node(1), cfg, workqueue.Workers{}, succeed)
		arrives := func() map[string]string {
			require.NoError(t, errorOf(q.Wait(t.Context(), submit(t, q, 1)[0])))
			all := log.of("attempt")
			return all[len(all)-1].task.Carry
		}

		require.Equal(t, carry, arrives())
		carry["k"] += "!"
		require.Nil(t, arrives(), "one byte too many")
		requireDropped(t, n, 1)
	})
}

func TestACarryNeverMakesABatchOrTransactionTooLarge(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log hookLog
		const tasks = 3000 // with a carry each, more than a command holds
		n := nodetest.New(t, 1, withHooks(carrying(largestCarry()), log.hooks())).Node(0)
		q := leaveQueue(t, n, "jobs", workqueue.Config{})
		ids, err := q.SubmitAll(t.Context(), func(yield func(string, []workqueue.TaskOption) bool) {
			for i := 0; i < tasks && yield("", nil); i++ {
			}
		})
		require.NoError(t, err)
		require.Equal(t, []any{tasks, string(ids[0])}, []any{log.of("submit")[0].task.Count, log.of("submit")[0].id})

		require.NoError(t, errorOf(n.KV("").Txn(t.Context(), func(tx *kv.Tx) (err error) {
			for i := 0; i < tasks && err == nil; i++ {
				_, err = q.Submit(t.Context(), "", workqueue.InTx(tx))
			}
			return err
		})))
		require.Equal(t, []any{"", []error{nil}}, []any{log.of("submit")[1].id, log.of("submit")[1].ends})
		requireDropped(t, n, tasks-256)

		handle(t, n, workqueue.Config{}, workqueue.Workers{}, succeed)
		until(t, time.Minute, "all tasks run", func() bool { return len(log.of("attempt")) == 2*tasks })
		carried := 0
		for _, e := range log.of("attempt") {
			carried += len(e.task.Carry)
		}
		require.Equal(t, tasks+256, carried)
	})
}

func TestACronTickIsASubmit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log hookLog
		carry := map[string]string{"trace": "1"}
		n := nodetest.New(t, 1, withHooks(carrying(carry), log.hooks())).Node(0)
		q := handle(t, n, workqueue.Config{}, workqueue.Workers{}, succeed)
		require.NoError(t, q.Cron(t.Context(), "tick", workqueue.Every(10*time.Second), func(time.Time) string { return "" }, workqueue.RunOnce))
		until(t, time.Minute, "a tick runs", func() bool { return len(log.of("attempt")) > 0 })
		log.requireEnds(t, "submit", nil)
		require.Equal(t, log.of("submit")[0].id, log.of("attempt")[0].task.ID)
		require.Equal(t, carry, log.of("attempt")[0].task.Carry)
	})
}
