package twophase_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/twophase"
)

// The outcome key stands for one that a transaction with a PostgreSQL branch has left.
func TestABranchThatReturnsIsCommittedIfItsOutcomeIsStillStored(t *testing.T) {
	for outcome, want := range map[string]int{"commit": 11, "abort": 1, "none": 1} {
		t.Run(outcome, func(t *testing.T) {
			inBubble(t, 1, func(t *testing.T, r *rig) {
				resume := r.procs[0].stall(t, "before decision")
				ids, err := r.b.Prepared(t.Context())
				require.NoError(t, err)
				require.NoError(t, resume())
				fields := strings.Split(string(ids[0]), "-")
				fields[4] = fields[4][:8] + strings.Repeat("0", 24)
				if outcome != "none" {
					_, err = r.Node(0).KV(twophase.Prefix).Put(t.Context(), "tx/pay/outcome/"+fields[4], []byte(outcome))
					require.NoError(t, err)
				}

				require.NoError(t, r.b.prepare(twophase.ID(strings.Join(fields, "-")), 10))
				r.procs[0].recover(t)
				within(t, 5*time.Second, "the branch is finished", func() bool { return r.prepared() == 0 })
				balance, _ := r.b.state()
				require.Equal(t, want, balance)
			})
		})
	}
}

func TestDeletingACommitRecordDoesNotReverseTheCommit(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		ctx, keys, p := t.Context(), r.Node(0).KV(""), r.procs[0]
		p.on(failAt("before commit b"))
		require.ErrorIs(t, p.transfer(ctx, nil), twophase.ErrPending)
		decided := r.status(0).Decided[0]
		left, err := keys.TTL(ctx, twophase.Prefix+"tx/pay/outcome/"+decided.Transaction)
		require.NoError(t, err)
		require.Zero(t, left, "the record can be deleted at any later time")
		_, err = keys.Delete(ctx, decided.Key)
		require.NoError(t, err)

		p.on(nil)
		p.recover(t)
		within(t, 5*time.Second, "the branch is finished", func() bool { return r.prepared() == 0 })
		require.Equal(t, 1, r.moved())
	})
}

func TestFinishedTransactionsLeaveNoOutcomeKey(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, r *rig) {
		require.NoError(t, r.procs[0].transfer(t.Context(), nil))
		require.ErrorIs(t, r.procs[0].transfer(t.Context(), errDown), twophase.ErrAborted)
		time.Sleep(time.Second)
		for e, err := range r.Node(0).KV(twophase.Prefix).Scan(t.Context(), "tx/") {
			require.NoError(t, err)
			require.Fail(t, "a key is left", e.Key)
		}
	})
}
