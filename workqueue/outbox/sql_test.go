package outbox

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/wait"
)

func TestOnlySoManyStatementsThatIgnoreTheirContextAreAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, begun := &table{running: make(chan struct{}, maxRunning)}, make(chan bool, 2*maxRunning)
		for range 2 * maxRunning {
			_, err := bounded(t.Context(), table, func(context.Context) (int, error) {
				begun <- true
				<-t.Context().Done()
				return 0, nil
			})
			require.ErrorIs(t, err, errSilent)
		}
		require.Len(t, begun, maxRunning)
	})
}

func TestAShortStatementIsNotCancelledWithItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := &table{running: make(chan struct{}, maxRunning)}
		for took, want := range map[time.Duration]error{finishGrace / 2: nil, 2 * finishGrace: context.Canceled} {
			caller, cancel := context.WithCancel(t.Context())
			var seen error
			_, err := bounded(caller, table, func(ctx context.Context) (int, error) {
				cancel()
				wait.Sleep(ctx, took)
				seen = ctx.Err()
				return 0, nil
			})
			require.ErrorIs(t, err, context.Canceled)
			require.Equal(t, want, seen)
		}
	})
}
