package sqlite

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sqlitedriver "github.com/ncruces/go-sqlite3/driver"
	"github.com/ncruces/go-sqlite3/vfs/memdb"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

func TestOutboxRestsBesideTheBacklogOfAFullKey(t *testing.T) {
	testsize.Medium(t)
	inBubble(t, func(t *testing.T) {
		const rows = 10_000
		var steps atomic.Int64
		file, err := (&sqlitedriver.SQLite{}).OpenConnector(memdb.TestDB(t))
		require.NoError(t, err)
		db := sql.OpenDB(countingConnector{file, &steps})
		db.SetMaxOpenConns(1)
		t.Cleanup(func() { require.NoError(t, db.Close()) })

		r := outboxsuite.New(t, nodetest.Single(t), db, outbox.Config{})
		q := r.Queue("tenants", workqueue.Config{MaxReadyPerKey: 5})
		noisy := r.Backlog(q, "noisy", rows)
		r.Relay()
		time.Sleep(10 * time.Second)

		// One pass over the backlog takes about five instructions for each row.
		before := steps.Load()
		time.Sleep(time.Minute)
		require.Less(t, steps.Load()-before, int64(60*5*rows), "less than a pass each second")

		quiet := r.Backlog(q, "quiet", 2)
		time.Sleep(200 * time.Millisecond)
		require.Equal(t, quiet, r.TasksOf(q, "quiet"))
		s, err := r.Box.Status(t.Context())
		require.NoError(t, err)
		require.Contains(t, s.Err, `fair key "noisy"`)

		r.SetCap(q, "noisy", rows)
		time.Sleep(3 * time.Second)
		require.Equal(t, noisy, r.TasksOf(q, "noisy"))
	})
}

// SQLite commits in the order of IDs, so a row is hidden among the parked ones until it is to commit.
func TestOutboxRowThatCommitsLateIsNotOvertakenBesideAFullKey(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := single(t, outbox.Config{})
		q := r.Queue("tenants", workqueue.Config{MaxReadyPerKey: 5})
		r.Commit(q, "quiet/first", workqueue.FairKey("quiet"))
		r.Commit(q, "alone/late", workqueue.FairKey("alone"))
		r.Exec("UPDATE %s SET batch = -1 WHERE id > 0")
		r.Backlog(q, "noisy", 200)
		r.Relay()
		time.Sleep(time.Second)

		r.Exec("UPDATE %s SET batch = 0 WHERE id = 1")
		r.Commit(q, "quiet/second", workqueue.FairKey("quiet"))
		time.Sleep(time.Second)
		require.Equal(t, []string{"quiet/first", "quiet/second"}, r.TasksOf(q, "quiet"))

		r.Exec("UPDATE %s SET batch = 0 WHERE id = 2")
		time.Sleep(6 * time.Second)
		require.Len(t, r.TasksOf(q, "alone"), 1)
	})
}

func TestOutboxReplaysAFullKeysRowsInOrderAfterARestore(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := single(t, outbox.Config{Keep: time.Hour})
		q := r.Queue("tenants", workqueue.Config{MaxReadyPerKey: 5})
		r.SetCap(q, "noisy", 5)
		var backup bytes.Buffer
		require.NoError(t, r.Node.Admin().Snapshot(t.Context(), &backup))
		noisy, quiet := r.Backlog(q, "noisy", 20), r.Backlog(q, "quiet", 2)
		r.Relay()
		time.Sleep(time.Second)

		require.NoError(t, r.Node.Admin().Restore(t.Context(), &backup))
		time.Sleep(10 * time.Second)
		require.Equal(t, slices.Concat(noisy[:5], quiet), r.Tasks(q))
		r.SetCap(q, "noisy", 20)
		r.Flush()
		require.Equal(t, noisy, r.TasksOf(q, "noisy"))
	})
}

func TestOutboxPassesAKeyWithTooManySetsOfLabels(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := single(t, outbox.Config{})
		for i := range 1010 {
			r.Commit(r.Mail, "noisy/", workqueue.FairKey("noisy"), workqueue.Affinity(map[string]string{"host": fmt.Sprint(i)}, true))
		}
		quiet := r.Backlog(r.Mail, "quiet", 1)
		r.Relay()
		time.Sleep(time.Second)
		require.Equal(t, quiet, r.TasksOf(r.Mail, "quiet"))
		require.Positive(t, r.Rows())
	})
}

// Keys and the whole queue fill and drain at random, while relays come and go.
func TestOutboxKeepsTheOrderOfEachKeyUnderRandomLimits(t *testing.T) {
	testsize.Medium(t)
	for seed := range testsize.Pick[uint64](6, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(t *testing.T) { relayAtRandom(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func relayAtRandom(t *testing.T, dice *rand.Rand) {
	const rows = 300
	r := single(t, outbox.Config{})
	q := r.Queue("tenants", workqueue.Config{MaxReadyPerKey: 1 + dice.IntN(4), MaxReady: 4 + dice.IntN(20)})
	stops := []func(){r.Relay(), r.Relay()}

	var mu sync.Mutex
	tasks := map[workqueue.TaskID]string{}
	go func() { // it ends with the node
		_ = q.Handle(t.Context(), func(_ context.Context, task *workqueue.Task[string]) error {
			time.Sleep(30 * time.Millisecond)
			mu.Lock()
			defer mu.Unlock()
			tasks[task.ID] = task.Payload
			return nil
		}, workqueue.Workers{N: 2})
	}()

	want := map[string][]string{} // by fair key and by order key
	for i := range rows {
		key, order := fmt.Sprint("key", min(dice.IntN(8), 4)), fmt.Sprint("order", dice.IntN(1+dice.IntN(60)))
		payload := fmt.Sprint(key, " ", order, " ", i)
		r.Commit(q, payload, workqueue.FairKey(key), workqueue.OrderKey(order))
		want[key], want[order] = append(want[key], payload), append(want[order], payload)
		if dice.IntN(20) == 0 {
			time.Sleep(time.Duration(dice.IntN(300)) * time.Millisecond)
			stops[0]()
			stops = append(stops[1:], r.Relay())
		}
	}
	r.Flush()
	time.Sleep(5 * time.Second)

	got := map[string][]string{}
	mu.Lock()
	defer mu.Unlock()
	for task, err := range q.List(t.Context(), workqueue.Filter{}) { // in the order of their submits
		require.NoError(t, err)
		for _, name := range strings.Fields(tasks[task.ID])[:2] {
			got[name] = append(got[name], tasks[task.ID])
		}
	}
	require.Equal(t, want, got)
}
