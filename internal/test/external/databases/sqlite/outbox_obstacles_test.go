package sqlite

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

func TestARowThatCannotBeParkedHoldsUpOnlyItsQueue(t *testing.T) {
	for condition, parked := range map[string]int64{"new.error IS NOT NULL": 1, "new.batch = -1": 0} {
		t.Run(condition, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := single(t, outbox.Config{})
				r.Exec("CREATE TRIGGER refuse BEFORE UPDATE ON %s WHEN " + condition + " BEGIN SELECT RAISE(ABORT, 'not here'); END")
				r.Commit(r.Queue("other", workqueue.Config{}), "orphan", workqueue.After("dffffff"))
				r.Commit(r.Mail, "unrelated")
				r.Relay()
				time.Sleep(5 * time.Second)
				require.Equal(t, []string{"unrelated"}, r.Tasks(r.Mail))
				s, err := r.Box.Status(t.Context())
				require.NoError(t, err)
				require.Equal(t, parked, s.Parked)
				if parked == 0 {
					require.Regexp(t, "row 1 .*cannot be parked.*not here.*dffffff", s.Err)
				}
			})
		})
	}
}

func TestDeletingTheHeaderDoesNotRepeatTheBatchInProgress(t *testing.T) {
	for _, reopen := range []bool{false, true} {
		t.Run(fmt.Sprint("reopen ", reopen), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := single(t, outbox.Config{})
				relayWithoutSettling(r, "once")
				if r.Exec("DELETE FROM %s WHERE id = -1"); reopen {
					r = outboxsuite.New(t, r.Node, r.DB, r.Config)
				}
				r.Relay()
				r.Expect("once")
			})
		})
	}
}

func TestAfterTheHeaderWasDeletedARestoreReplaysOnlyRowsOfTheSameIdentity(t *testing.T) {
	for reopen, want := range map[bool][]string{false: {"in the backup", "before", "after"}, true: {"in the backup", "after"}} {
		t.Run(fmt.Sprint("reopen ", reopen), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := single(t, outbox.Config{Keep: time.Hour})
				deliver := func(payload string) {
					r.Commit(r.Mail, payload)
					defer r.Relay()()
					r.Flush()
				}
				deliver("in the backup")
				var backup bytes.Buffer
				require.NoError(t, r.Node.Admin().Snapshot(t.Context(), &backup))
				deliver("before")
				if r.Exec("DELETE FROM %s WHERE batch = 0"); reopen {
					r = outboxsuite.New(t, r.Node, r.DB, r.Config)
				}
				deliver("after")
				require.NoError(t, r.Node.Admin().Restore(t.Context(), &backup))
				r.Relay()
				time.Sleep(10 * time.Second)
				r.Expect(want...)
			})
		})
	}
}

func TestAHandlerAddsAMemberToItsGroupBesideAFullQueue(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, r := t.Context(), single(t, outbox.Config{})
		require.ErrorIs(t, r.Box.FlushQueue(ctx, ""), consensus.ErrInvalid)
		for range 2 {
			r.Commit(r.Queue("full", workqueue.Config{MaxReady: 1}), "")
		}
		r.Relay()
		group, err := r.Mail.OpenGroup(ctx, "final")
		require.NoError(t, err)
		require.NoError(t, errOf(r.Mail.Submit(ctx, "parent", workqueue.InGroup(group))))
		require.NoError(t, r.Mail.CloseGroup(ctx, group.ID))
		ran := make(chan string, 3)
		go func() { // it ends with the node
			_ = r.Mail.Handle(ctx, func(ctx context.Context, task *workqueue.Task[string]) error {
				if ran <- task.Payload; task.Payload != "parent" {
					return nil
				}
				if err := outbox.Submit(ctx, r.Box, r.DB, r.Mail, "child", workqueue.InGroup(group)); err != nil {
					return err
				}
				return r.Box.FlushQueue(ctx, "mail")
			}, workqueue.Workers{N: 1})
		}()
		time.Sleep(5 * time.Second)
		require.Len(t, ran, 3)
		require.Equal(t, []string{"parent", "child", "final"}, []string{<-ran, <-ran, <-ran})
	})
}
