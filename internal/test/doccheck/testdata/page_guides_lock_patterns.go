package page

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
)

func TestStatementsSucceed(t *testing.T) { runStatements(t, nil) }

func TestBarrierRoundCompletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		errs := make(chan error, 3)
		for i := range 3 {
			n := c.Node(i)
			go func() { errs <- runRound(t.Context(), n, func(context.Context) error { return nil }) }()
		}
		require.NoError(t, errors.Join(<-errs, <-errs, <-errs))
	})
}
