package outboxsuite

import (
	"context"
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// Each statement hits the header. The handle either has read the header before, or is opened afterwards.
func cleanUps(r *Rig) {
	cfg := outbox.Config{Table: r.Config.Table, Keep: time.Hour}
	r = New(r.T, r.Node, r.DB, cfg)
	var want []string
	deliver := func(payload string) {
		want = append(want, payload)
		r.Commit(r.Mail, payload)
		stop := r.Relay()
		r.Expect(want...)
		stop()
	}
	deliver("first")
	for _, statement := range []string{"DELETE FROM %s WHERE batch = 0", "UPDATE %s SET batch = -1 WHERE batch = 0"} {
		for _, reopen := range []bool{false, true} {
			r.Exec(statement)
			if reopen {
				r = New(r.T, r.Node, r.DB, cfg)
			}
			deliver(fmt.Sprint(statement, reopen))
		}
	}
	require.Empty(r.T, r.Parked())
}

func keepRemoved(r *Rig) {
	keeping := New(r.T, r.Node, r.DB, outbox.Config{Table: r.Config.Table, Keep: time.Hour})
	payloads := []string{"expired", "kept by an older release", "kept"}
	for _, payload := range payloads {
		keeping.Commit(r.Mail, payload)
	}
	stop := keeping.Relay()
	keeping.Flush()
	stop()
	r.Exec("UPDATE %s SET relayed = relayed - 1000 WHERE id > 0")
	r.Exec("UPDATE %s SET relayed = relayed - 3600000 WHERE id = 1")
	r.Exec("UPDATE %s SET error = NULL WHERE id = 2")
	r.Relay()
	r.Await("two rows are deleted", func() bool { return r.Rows() <= 1 })
	r.Expect(payloads...)
	require.Equal(r.T, 1, r.Rows())
}

// The names of the other queues lie before, between and after those of the full ones.
func orderBesideFullQueues(r *Rig) {
	ctx, cancel := context.WithTimeout(r.T.Context(), time.Minute)
	defer cancel()
	tx := r.Begin(r.Mail, "first")
	for _, name := range []string{"b", "d", "b", "d"} {
		require.NoError(r.T, outbox.Submit(ctx, r.Box, tx, r.Queue(name, workqueue.Config{MaxReady: 1}), ""))
	}
	require.NoError(r.T, tx.Commit())
	r.Relay()
	r.Await("both queues are full", func() bool { return r.Rows() == 2 })

	names := []string{"e", "a", "c", "B", "ü", "bb"}
	tx = r.Begin(r.Mail, "second")
	for _, name := range names {
		require.NoError(r.T, outbox.Submit(ctx, r.Box, tx, r.Queue(name, workqueue.Config{}), name))
	}
	require.NoError(r.T, tx.Commit())
	var ids []workqueue.TaskID
	for _, name := range names {
		require.NoError(r.T, r.Box.FlushQueue(ctx, name))
		for task, err := range r.Queue(name, workqueue.Config{}).List(ctx, workqueue.Filter{}) {
			require.NoError(r.T, err)
			ids = append(ids, workqueue.TaskID(fmt.Sprintf("%020s", task.ID)))
		}
	}
	require.Len(r.T, ids, len(names))
	require.IsIncreasing(r.T, ids)
	require.Equal(r.T, 2, r.Rows())
}
