package nodetest_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
)

const lostBranchRecord = `{"state":"commit","participants":["orders"],"lost":{"orders":"it was rolled back in the database"}}`

// recoverTwoPhase leaves a pending transaction and runs recovery. A record that is not empty replaces
// the transaction's own.
func recoverTwoPhase(t *testing.T, n *node.Node, writable bool, record string) {
	db := &lockedDatabase{}
	pay, err := twophase.Open(n, "pay", map[string]twophase.Participant{"orders": db}, twophase.Config{})
	require.NoError(t, err)
	require.ErrorIs(t, pay.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
		return tx.Prepare(ctx, "orders", func(_ context.Context, id twophase.ID) error { db.branch.Store(&id); return nil })
	}), twophase.ErrPending)
	if db.writable.Store(writable); writable {
		db.branch.Store(nil)
	}
	if record != "" {
		s, err := twophase.Inspect(t.Context(), n, "pay")
		require.NoError(t, err)
		require.NoError(t, errorOf(n.KV("").Put(t.Context(), s.Decided[0].Key, []byte(record))))
	}
	go func() { _ = pay.Run(t.Context()) }()
}

func TestDoctorAndMetricsShowLostBranchesAndUnknownDecisions(t *testing.T) {
	for record, want := range map[string]struct{ finding, metric string }{
		lostBranchRecord: {"twophase_lost: .*rolled back", "clatter_twophase_lost"},
		"damaged":        {"twophase_unknown", "clatter_twophase_in_doubt"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := nodetest.Single(t)
			recoverTwoPhase(t, n, record == lostBranchRecord, record)
			time.Sleep(5 * time.Second)
			require.Regexp(t, want.finding, diagnosed(t, n))
			_, page := served(t, n, "/metrics")
			require.Contains(t, page, want.metric+`{coordinator="pay",participant="orders"} 1`)
		})
	}
}
