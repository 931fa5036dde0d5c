package main

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// readOnlyDatabase lists its branches and cannot finish them.
type readOnlyDatabase struct {
	branches []twophase.ID
	listErr  error
}

var errReadOnlyDatabase = errors.New("read-only\x1b[2J")

func (*readOnlyDatabase) Commit(context.Context, twophase.ID) error   { return errReadOnlyDatabase }
func (*readOnlyDatabase) Rollback(context.Context, twophase.ID) error { return errReadOnlyDatabase }

func (d *readOnlyDatabase) Prepared(context.Context) ([]twophase.ID, error) {
	return d.branches, d.listErr
}

func TestTwophaseShowsWhatRecoveryCannotFinish(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	c := shared(t)
	name := "pay-" + rand.Text() // the cluster outlives the test
	require.Contains(t, c.fails(t, exitNotFound, "twophase", name), "no recoverer runs")
	require.Contains(t, c.fails(t, exitUsage, "twophase", "a\nb"), "control characters")

	orders := &readOnlyDatabase{}
	parts := map[string]twophase.Participant{"orders": orders, "stock": &readOnlyDatabase{listErr: errors.New("connection refused")}}
	coordinator, err := twophase.Open(c.node(t), name, parts, twophase.Config{Timeout: time.Minute})
	require.NoError(t, err)
	require.ErrorIs(t, coordinator.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
		return tx.Prepare(ctx, "orders", func(_ context.Context, id twophase.ID) error {
			ofAnotherCluster := "clatter-ffffffffffffffff" + id[len("clatter-ffffffffffffffff"):]
			orders.branches = []twophase.ID{id, ofAnotherCluster}
			return nil
		})
	}), twophase.ErrPending)
	transaction := strings.Split(string(orders.branches[0]), "-")[4]

	r := c.run(t, "twophase")
	require.Equal(t, exitOK, r.code)
	require.Regexp(t, name+` +none +0 +1 +0 known\n`, r.stdout)
	require.Regexp(t, name+` +`+transaction+` .* orders\n`, r.stdout)
	require.Contains(t, r.stderr, `no recoverer runs for coordinator "`+name)

	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		if err := coordinator.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	eventually(t, "the recoverer reports", func() bool {
		s, err := twophase.Inspect(t.Context(), c.node(t), name)
		return err == nil && len(s.Report.InDoubt) == 2 && len(s.Report.Unreachable) == 1 && strings.Contains(s.Report.Unreachable[0].Err, "refused")
	})
	r = c.run(t, "twophase", name)
	require.Regexp(t, `orders +commit +failing +`+string(orders.branches[0])+` .*read-only\\x1b`, r.stdout)
	require.Regexp(t, `orders +unknown +foreign +`+string(orders.branches[1]), r.stdout)
	require.Contains(t, r.stderr, `cannot recover participant "stock"`)
	require.NotContains(t, r.stderr, "no recoverer")

	var all []twophase.Status
	c.json(t, &all, "twophase", name)
	require.Equal(t, c.node(t).Name(), all[0].Recoverer)
	require.Equal(t, transaction, all[0].Decided[0].Transaction)
	require.True(t, all[0].Report.InDoubt[1].Foreign)
}
