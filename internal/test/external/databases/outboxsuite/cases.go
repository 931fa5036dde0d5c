package outboxsuite

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// Cases are the tests. Each needs a cluster of its own.
var Cases = map[string]func(*Rig){
	"only committed rows become tasks": onlyCommitted,
	"a refused row is parked":          parking,
	"a full queue blocks no other":     fullQueue,
	"kept rows survive a restore":      restore,
	"a saga starts once":               sagas,
	"a clean-up repeats no task":       cleanUps,
	"rows outlast a removed Keep":      keepRemoved,
	"order holds beside full queues":   orderBesideFullQueues,
	"a full key blocks no other":       fullKey,
	"order holds across full keys":     orderAcrossKeys,
}

func onlyCommitted(r *Rig) {
	want := []string{"'; -- ? $1 %s \x00\xff ü", strings.Repeat("x", outbox.MaxPayload-5), ""}
	for _, payload := range want {
		require.NoError(r.T, r.Begin(r.Mail, "rolled back").Rollback())
		r.Commit(r.Mail, payload)
	}
	s, err := r.Box.Status(r.T.Context())
	require.NoError(r.T, err)
	require.EqualValues(r.T, 3, s.Waiting)
	r.Relay()
	r.Expect(want...)
	require.Zero(r.T, r.Rows())

	r.Exec("DELETE FROM %s")
	r.Commit(r.Mail, "after the header was deleted")
	r.Expect(append(want, "after the header was deleted")...)
}

func parking(r *Rig) {
	ctx := r.T.Context()
	r.Commit(r.Mail, "before")
	r.Commit(r.Queue("it's 📮", workqueue.Config{}), "orphan", workqueue.After("dffffff"))
	r.Exec("INSERT INTO %s (token, queue, task, created) VALUES (1, 'mail', 'not a task', 0)")
	r.Commit(r.Mail, "after")
	stop := r.Relay()
	r.Expect("before", "after")
	parked := r.Parked()
	require.Len(r.T, parked, 2)
	require.Equal(r.T, "it's 📮", parked[0].Queue)
	require.Contains(r.T, parked[0].Err, "dffffff")
	require.Contains(r.T, parked[1].Err, "checksum mismatch")

	stop()
	require.NoError(r.T, r.Box.Retry(ctx, parked[0].ID))
	require.ErrorIs(r.T, r.Box.Discard(ctx, parked[0].ID), outbox.ErrNotParked)
	require.NoError(r.T, r.Box.Discard(ctx, parked[1].ID))
	r.Relay()
	require.Equal(r.T, parked[:1], r.Parked())
}

// The full queue has more rows than a batch, and a name that a collation could take for the other's.
func fullQueue(r *Rig) {
	const limit = 260
	full := r.Queue("Mail", workqueue.Config{MaxReady: limit})
	want, tx := []string{"first"}, r.Begin(full, "first")
	for i := range 3 * limit {
		want = append(want, fmt.Sprint(i))
		require.NoError(r.T, outbox.Submit(r.T.Context(), r.Box, tx, full, fmt.Sprint(i)))
	}
	require.NoError(r.T, tx.Commit())
	r.Commit(r.Mail, "last")
	r.Relay()
	r.Await("the other queue has its task", func() bool { return len(r.Tasks(r.Mail)) == 1 })
	for part := range slices.Chunk(want, limit) {
		r.Await("the queue is refilled", func() bool { return len(r.Tasks(full)) == len(part) })
		require.Equal(r.T, part, r.Tasks(full))
		_, err := full.Purge(r.T.Context(), workqueue.Filter{States: []string{"ready"}})
		require.NoError(r.T, err)
	}
}

func restore(r *Rig) {
	r = New(r.T, r.Node, r.DB, outbox.Config{Table: r.Config.Table, Keep: time.Hour})
	stop := r.Relay()
	r.Commit(r.Mail, "in the backup")
	r.Flush()
	var backup bytes.Buffer
	require.NoError(r.T, r.Node.Admin().Snapshot(r.T.Context(), &backup))
	r.Commit(r.Mail, "after it")
	r.Flush()
	require.NoError(r.T, r.Node.Admin().Restore(r.T.Context(), &backup))
	r.Commit(r.Mail, "after the restore")
	r.Expect("in the backup", "after it", "after the restore")

	stop()
	r.Exec("UPDATE %s SET relayed = relayed - 3600001 WHERE id IN (1, 2)")
	r.Relay()
	r.Await("the old rows are deleted", func() bool { return r.Rows() == 1 })
}

func sagas(r *Rig) {
	ctx := r.T.Context()
	orders, err := saga.Open(r.Node, "orders", saga.Config{}, saga.Step[int]{Name: "ship", Do: func(context.Context, saga.Call, *int) error { return nil }})
	require.NoError(r.T, err)
	tx := r.Begin(r.Mail, "rolled back")
	require.NoError(r.T, outbox.Start(ctx, r.Box, tx, orders, "rolled back", 0))
	require.NoError(r.T, tx.Rollback())
	const runs = 70 // more than fit one transaction
	tx = r.Begin(r.Mail, "beside them")
	for i := range 2 * runs {
		require.NoError(r.T, outbox.Start(ctx, r.Box, tx, orders, fmt.Sprint(i/2), i/2))
	}
	require.NoError(r.T, outbox.Start(ctx, r.Box, tx, orders, "7", -1))
	require.NoError(r.T, tx.Commit())
	r.Relay()
	r.Expect("beside them")
	require.Len(r.T, r.Parked(), 1)
	require.Contains(r.T, r.Parked()[0].Err, "another state")
	stats, err := r.Queue(saga.Prefix+"orders", workqueue.Config{}).Stats(ctx)
	require.NoError(r.T, err)
	require.Equal(r.T, runs, stats.Ready)

	go func() { _ = orders.Handle(ctx, workqueue.Workers{N: 1}) }() // it ends with the node
	run, err := orders.Wait(ctx, "7")
	require.NoError(r.T, err)
	require.Equal(r.T, saga.Done, run.Status)
	require.Equal(r.T, 7, run.State)
}
