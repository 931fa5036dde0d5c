package outboxsuite

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// Backlog commits rows of a fair key, and returns their payloads: the key, a slash and a number.
func (r *Rig) Backlog(q *Queue, key string, rows int) (payloads []string) {
	tx, err := r.DB.BeginTx(r.T.Context(), nil)
	require.NoError(r.T, err)
	for i := range rows {
		payloads = append(payloads, fmt.Sprint(key, "/", i))
		require.NoError(r.T, outbox.Submit(r.T.Context(), r.Box, tx, q, payloads[i], workqueue.FairKey(key)))
	}
	require.NoError(r.T, tx.Commit())
	return payloads
}

// TasksOf returns the payloads that [Rig.Backlog] has made for a key, in the order of their submits.
func (r *Rig) TasksOf(q *Queue, key string) []string {
	return slices.DeleteFunc(r.Tasks(q), func(payload string) bool { return !strings.HasPrefix(payload, key+"/") })
}

// SetCap gives a fair key a cap of its own.
func (r *Rig) SetCap(q *Queue, key string, tasks int) {
	require.NoError(r.T, q.OverrideKey(r.T.Context(), key, workqueue.Overrides{MaxReadyPerKey: tasks}))
}

// Three relays pass several batches of a full key's rows.
func fullKey(r *Rig) {
	const limit = 600
	q := r.Queue("tenants", workqueue.Config{MaxReadyPerKey: limit})
	noisy, quiet := r.Backlog(q, "noisy", 4*limit), r.Backlog(q, "quiet", 3)
	for range 3 {
		New(r.T, r.Node, r.DB, r.Config).Relay()
	}
	r.Await("the other key has its tasks", func() bool { return slices.Equal(quiet, r.TasksOf(q, "quiet")) })

	for most := limit; most <= len(noisy); most += limit {
		r.SetCap(q, "noisy", most)
		r.Await("the key is refilled", func() bool { return len(r.TasksOf(q, "noisy")) >= most })
		key := fmt.Sprint("after ", most)
		later := r.Backlog(q, key, 2)
		r.Await("later rows pass too", func() bool { return slices.Equal(later, r.TasksOf(q, key)) })
		require.Equal(r.T, noisy[:most], r.TasksOf(q, "noisy"))
	}
	require.Empty(r.T, r.Parked())
	require.Zero(r.T, r.Rows())
}

// A row waits for a held row with its order key or unique key, and so do the later rows of its own fair key.
func orderAcrossKeys(r *Rig) {
	q := r.Queue("tenants", workqueue.Config{MaxReadyPerKey: 5})
	r.Backlog(q, "full", 5)
	r.Commit(q, "first in order", workqueue.FairKey("full"), workqueue.OrderKey("ledger"))
	r.Commit(q, "original", workqueue.FairKey("full"), workqueue.Unique("report", 0))
	r.Commit(q, "before the tie", workqueue.FairKey("b"))
	r.Commit(q, "second in order", workqueue.FairKey("b"), workqueue.OrderKey("ledger"))
	r.Commit(q, "after the tie", workqueue.FairKey("b"))
	r.Commit(q, "duplicate", workqueue.FairKey("c"), workqueue.Unique("report", 0))
	r.Commit(q, "unrelated", workqueue.FairKey("d"), workqueue.OrderKey("report"))
	r.Commit(q, "without a key")
	r.Relay()

	all := func() (payloads []string) {
		for info, err := range q.List(r.T.Context(), workqueue.Filter{}) {
			require.NoError(r.T, err)
			var payload string
			require.NoError(r.T, info.Payload(&payload))
			payloads = append(payloads, payload)
		}
		return payloads[min(5, len(payloads)):]
	}
	r.Await("the last row has passed", func() bool { return slices.Contains(all(), "without a key") })
	require.Equal(r.T, []string{"before the tie", "unrelated", "without a key"}, all())

	r.SetCap(q, "full", 10)
	r.Flush()
	require.ElementsMatch(r.T, []string{"first in order", "original", "second in order", "after the tie"}, all()[3:])
	ordered := slices.DeleteFunc(all()[3:], func(payload string) bool { return payload == "original" })
	require.Equal(r.T, []string{"first in order", "second in order", "after the tie"}, ordered)
}
