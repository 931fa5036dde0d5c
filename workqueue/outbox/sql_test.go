package outbox

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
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
