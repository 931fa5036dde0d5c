package browser

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func sagaRepairs(t *testing.T, b *tab, nodes []*node.Node) {
	down := func(context.Context, saga.Call, *string) error { return errors.New("down") }
	approve := func(_ context.Context, c saga.Call, state *string) error { *state = c.Signal; return nil }
	s, err := saga.Open(nodes[1], "repairs", saga.Config{},
		saga.Step[string]{Name: "approve", Signal: saga.SignalRequired, Attempts: 1, Do: approve, Undo: down},
		saga.Step[string]{Name: "ship", Final: true, Attempts: 1, Do: down})
	require.NoError(t, err)
	confirm := func(typed, message string, want saga.Status) {
		b.confirm(typed)
		b.succeeded(message)
		run, err := s.Wait(t.Context(), "order-1")
		require.NoError(t, err)
		require.Equal(t, want, run.Status)
		require.Equal(t, "yes", run.State)
	}
	require.NoError(t, s.Start(t.Context(), "order-1", ""))
	background(t, func(ctx context.Context) error { return s.Handle(ctx, workqueue.Workers{}) })

	b.open("sagas")
	b.click("td a", "repairs")
	b.act("tbody tr", "order-1", "saga.signal")
	confirm("yes", "Signaled step approve", saga.Stuck)
	b.actOnRow("repairs", "runs.redrive")
	confirm("", "Redrove 1 run", saga.Stuck)
	b.click("td a", "order-1")
	b.act(".title", "", "saga.undo")
	confirm("", "Forced run order-1", saga.Stuck)
	b.see("ol.steps", "← approve")
	b.act(".title", "", "saga.skip")
	confirm("", "Skipped the Undo of step approve", saga.Undone)
}
