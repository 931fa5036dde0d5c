package databases

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
	"github.com/clatter-go/clatter/workqueue/outbox/testdata/sqlsuite"
)

func TestOutboxDoesNotReadTheBacklogsOfFullQueuesToRelayOthers(t *testing.T) {
	if !onMariaDB() {
		t.Skip("it needs MariaDB's counters of a session")
	}
	t.Parallel()
	const backlog = 5000
	db := outboxSources(t)["mariadb"].open(t)
	db.SetMaxOpenConns(1)
	r := sqlsuite.New(t, outboxNode(t), db, outbox.Config{})
	for _, name := range []string{"b", "d"} {
		r.Commit(r.Queue(name, workqueue.Config{MaxReady: 1}), "waits")
	}
	r.Exec("INSERT INTO %s (token, queue, task, created) SELECT seq, queue, task, created FROM %s, seq_1_to_" + fmt.Sprint(backlog) + " WHERE id > 0 ORDER BY seq")
	r.Exec("ANALYZE TABLE %s") // InnoDB does that by itself, but only some seconds after a bulk insert
	rowsRead := func() (n int) {
		var name string
		require.NoError(t, db.QueryRow("SHOW SESSION STATUS LIKE 'Rows_read'").Scan(&name, &n))
		return n
	}
	r.Relay()
	var reads []int // some include the monitor's count of all rows
	for _, name := range []string{"a", "c", "e", "B", "bb", "ü"} {
		q, before := r.Queue(name, workqueue.Config{}), rowsRead()
		r.Commit(q, "passes")
		r.Await("the task is relayed", func() bool { return len(r.Tasks(q)) == 1 })
		reads = append(reads, rowsRead()-before)
	}
	require.Less(t, slices.Min(reads), backlog, reads)
}
