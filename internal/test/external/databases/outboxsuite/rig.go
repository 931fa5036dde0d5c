// Package outboxsuite has the tests that an outbox must pass on every database.
package outboxsuite

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// Queue is the type of the tests' queues. They have no workers, so every task stays to be counted.
type Queue = workqueue.Queue[string]

// Rig is an outbox named "shop" and a queue named "mail".
type Rig struct {
	T      *testing.T
	Node   *node.Node
	DB     *sql.DB
	Config outbox.Config
	Box    *outbox.Outbox
	Mail   *Queue
}

// New opens an outbox, in a new table unless cfg names one.
func New(t *testing.T, n *node.Node, db *sql.DB, cfg outbox.Config) *Rig {
	if cfg.Table == "" {
		cfg.Table = "outbox_" + strings.ToLower(rand.Text())
	}
	box, err := outbox.Open(t.Context(), n, db, "shop", cfg)
	require.NoError(t, err)
	t.Cleanup(box.Close)
	r := &Rig{T: t, Node: n, DB: db, Config: cfg, Box: box}
	r.Mail = r.Queue("mail", workqueue.Config{})
	return r
}

// Queue opens another queue.
func (r *Rig) Queue(name string, cfg workqueue.Config) *Queue {
	q, err := workqueue.Open[string](r.Node, name, cfg)
	require.NoError(r.T, err)
	return q
}

// Relay runs a relay until stop is called or the test ends.
func (r *Rig) Relay() (stop func()) {
	ctx, cancel := context.WithCancel(r.T.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := r.Box.Run(ctx); err != nil && !errors.Is(err, consensus.ErrClosed) {
			r.T.Error(err)
		}
	})
	r.T.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

// Begin submits a task in a transaction that it leaves open.
func (r *Rig) Begin(q *Queue, payload string, opts ...workqueue.TaskOption) *sql.Tx {
	tx, err := r.DB.BeginTx(r.T.Context(), nil)
	require.NoError(r.T, err)
	require.NoError(r.T, outbox.Submit(r.T.Context(), r.Box, tx, q, payload, opts...))
	return tx
}

// Commit submits a task and commits.
func (r *Rig) Commit(q *Queue, payload string, opts ...workqueue.TaskOption) {
	require.NoError(r.T, r.Begin(q, payload, opts...).Commit())
}

// Exec runs a statement in which %s is the table.
func (r *Rig) Exec(statement string, args ...any) {
	_, err := r.DB.Exec(strings.ReplaceAll(statement, "%s", r.Config.Table), args...)
	require.NoError(r.T, err)
}

// Rows counts the rows of the table, apart from its header.
func (r *Rig) Rows() (n int) {
	require.NoError(r.T, r.DB.QueryRow("SELECT COUNT(*) FROM "+r.Config.Table+" WHERE id > 0").Scan(&n))
	return n
}

// Flush waits for the relays.
func (r *Rig) Flush() {
	ctx, cancel := context.WithTimeout(r.T.Context(), time.Minute)
	defer cancel()
	if err := r.Box.Flush(ctx); err != nil {
		s, _ := r.Box.Status(r.T.Context())
		require.NoError(r.T, err, "%+v", s)
	}
}

// Tasks returns the payloads of a queue in the order of their submits.
func (r *Rig) Tasks(q *Queue) (payloads []string) {
	for info, err := range q.List(r.T.Context(), workqueue.Filter{States: []string{"ready", "scheduled", "waiting"}}) {
		require.NoError(r.T, err)
		if why := info.Waiting.Reason; why == workqueue.WaitCommit || why == workqueue.WaitDependency {
			continue
		}
		var payload string
		require.NoError(r.T, info.Payload(&payload))
		payloads = append(payloads, payload)
	}
	return payloads
}

// Expect checks the tasks of Mail once no row waits.
func (r *Rig) Expect(payloads ...string) {
	r.Flush()
	require.Equal(r.T, payloads, r.Tasks(r.Mail))
}

// Parked returns the parked rows once no row waits.
func (r *Rig) Parked() (all []outbox.ParkedRow) {
	r.Flush()
	for row, err := range r.Box.Parked(r.T.Context()) {
		require.NoError(r.T, err)
		all = append(all, row)
	}
	return all
}

// Await waits for a condition.
func (r *Rig) Await(what string, done func() bool) {
	for began := time.Now(); !done(); <-time.After(20 * time.Millisecond) {
		require.Less(r.T, time.Since(began), time.Minute, what)
	}
}
