package nodetest_test

import (
	"bytes"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func loggingTo(log *logtest.Buffer) nodetest.Option {
	return nodetest.Configure(func(_ int, cfg *node.Config) { cfg.Logger = slog.New(slog.NewTextHandler(log, nil)) })
}

func TestEachOperatorCommandLeavesOneLineWithItsCaller(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		var log logtest.Buffer
		c := nodetest.New(t, 3, loggingTo(&log))
		leader := c.Index(c.WaitLeader(ctx))
		n, next := c.Node((leader+1)%3), c.Node((leader+2)%3).Name()
		require.Equal(t, 3, log.Count("node started"))
		q, err := workqueue.Open[int](n, "mail", workqueue.Config{})
		require.NoError(t, err)
		var id workqueue.TaskID
		for i := range 600 {
			id, err = q.Submit(ctx, i, workqueue.Delay(time.Hour))
			require.NoError(t, err)
		}
		lines := 0
		logged := func(command string, err error) {
			t.Helper()
			require.NoError(t, err)
			lines++
			require.Equal(t, lines, log.Count("operator command"), log.String())
			require.Regexp(t, `command="?`+command+`"? caller=`+n.Name(), log.String())
		}
		errOnly := func(_ int, err error) error { return err }
		var backup bytes.Buffer
		logged("backup", n.Admin().Snapshot(ctx, &backup))
		logged("pause queue", q.Pause(ctx))
		logged("resume queue", q.Resume(ctx))
		logged("reschedule task", q.Reschedule(ctx, id, time.Now().Add(time.Minute)))
		logged("run task now", q.RunNow(ctx, id))
		require.Contains(t, log.String(), "name=mail task="+string(id))
		logged("cancel task", q.Cancel(ctx, id, "no"))
		logged("run tasks now", errOnly(q.RunAllNow(ctx, workqueue.Filter{})))
		logged("cancel tasks", errOnly(q.CancelAll(ctx, workqueue.Filter{States: []string{"ready"}}, "no")))
		logged("purge tasks", errOnly(q.Purge(ctx, workqueue.Filter{States: []string{"dead"}})))
		logged("set limit", n.Admin().SetLimit(ctx, node.LimitKeys, 5000))
		logged("transfer leadership", n.Admin().Transfer(ctx, next))
		logged("restore", n.Admin().Restore(ctx, &backup))
		time.Sleep(30 * time.Second)
		require.Equal(t, 2, log.Count("leader="+next+" term="), log.String())
		require.Equal(t, lines, log.Count("operator command"))
		require.Zero(t, log.Count("refused=true"))
	})
}
