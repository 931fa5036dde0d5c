package saga_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue/saga"
)

const clockLead = time.Hour

func TestAWorkerWhoseClockIsAheadKeepsToTheLeadersDeadline(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		var sc script
		sc.on("a", func(ctx context.Context, _ saga.Call, _ *string) error {
			time.Sleep(2 * time.Second)
			return ctx.Err()
		})
		s := open(t, n, sc.steps("ab")...)
		saga.SetClockAhead(s, clockLead)
		handle(t, s, 1)
		for left, want := range map[time.Duration]saga.Status{3 * time.Second: saga.Done, time.Second: saga.Undone} {
			require.NoError(t, s.StartWith(t.Context(), left.String(), "", saga.Deadline(time.Now().Add(left-clockLead))))
			require.Equal(t, want, wait(t, s, left.String()).Status)
		}
	})
}

func TestAWorkerWhoseClockIsAheadWaitsForARequiredSignalByTheLeadersClock(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node.Node) {
		end := time.Now().Add(10 * time.Second)
		s := open(t, n, saga.Step[string]{Name: "approve", Signal: saga.SignalRequired, Until: func(string) time.Time { return end.Add(-clockLead) }})
		saga.SetClockAhead(s, clockLead)
		handle(t, s, 1)
		require.Equal(t, saga.Undone, execute(t, s, "ignored", "").Status)
		require.WithinDuration(t, end, time.Now(), time.Second)
	})
}
