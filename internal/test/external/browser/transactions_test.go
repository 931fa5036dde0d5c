package browser

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
)

// stuckDatabase can finish none of its branches.
type stuckDatabase []twophase.ID

func (*stuckDatabase) Commit(context.Context, twophase.ID) error         { return errors.New(hostile) }
func (*stuckDatabase) Rollback(context.Context, twophase.ID) error       { return errors.New(hostile) }
func (d *stuckDatabase) Prepared(context.Context) ([]twophase.ID, error) { return *d, nil }

func transactions(t *testing.T, b *tab, nodes []*node.Node) {
	b.open("transactions")
	b.see(".empty", "No coordinator has run.")

	var db stuckDatabase
	c, err := twophase.Open(nodes[1], "pay", map[string]twophase.Participant{hostile: &db}, twophase.Config{})
	require.NoError(t, err)
	require.ErrorIs(t, c.Do(t.Context(), func(ctx context.Context, tx *twophase.Tx) error {
		return tx.Prepare(ctx, hostile, func(_ context.Context, id twophase.ID) error { db = append(db, id); return nil })
	}), twophase.ErrPending)
	_, err = nodes[1].KV(twophase.Prefix).Put(t.Context(), "tx/pay/17", []byte(`{"state":"commit","participants":["stock"],"lost":{"stock":"it was rolled back"},"decided":"2026-01-01T00:00:00Z"}`))
	require.NoError(t, err)
	background(t, c.Run)

	b.see("tbody tr", "pay"+hostile+"commitfailing"+string(db[0]))
	b.see("tbody tr", "lost stock: it was rolled back")
	b.see("main", "pay cannot recover stock.")
	b.inspected("transactions")
	b.click("td a", "17")
	b.see("main", "participants")
}
