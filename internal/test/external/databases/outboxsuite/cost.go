package outboxsuite

import (
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// Metered is a database that counts its work. In its statements, %s is the table.
type Metered struct {
	Open    func(*testing.T) (*node.Node, *sql.DB)
	Freeze  []string // stop the database from renewing the table's statistics by itself
	Analyze []string // renew them
	Meters  []Meter
}

// Meter is one measure of a database's work.
type Meter struct {
	Unit  string
	Limit float64 // for each relayed row
	Total func(*Rig) int64
}

// A backlog is relayed with statistics that were taken at one of these times, or with none.
const (
	never = iota
	duringBacklog
	afterEarlierBacklog // all of whose rows are kept, or else deleted
)

type scenario struct {
	name       string
	keep       time.Duration
	statistics int
	full       bool // every second row is for a full queue
}

var scenarios = []scenario{
	{"no statistics", 0, never, false},
	{"statistics of an empty table", 0, afterEarlierBacklog, false},
	{"Keep, statistics of the backlog", time.Hour, duringBacklog, false},
	{"Keep, statistics of kept rows", time.Hour, afterEarlierBacklog, false},
	{"full queue, statistics of an empty table", 0, afterEarlierBacklog, true},
	{"full queue, Keep, statistics of the backlog", time.Hour, duringBacklog, true},
}

// CheckCost relays backlogs, and checks and logs the database's work for each relayed row.
func CheckCost(t *testing.T, db Metered) {
	for _, s := range scenarios {
		for _, rows := range testsize.Pick([]int{6000}, []int{10_000, 100_000, 1_000_000}) {
			t.Run(fmt.Sprintf("%s/%d", s.name, rows), func(t *testing.T) { s.run(t, db, rows) })
		}
	}
}

func (s scenario) run(t *testing.T, m Metered, rows int) {
	n, db := m.Open(t)
	r := New(t, n, db, outbox.Config{Keep: s.keep})
	t.Cleanup(func() { _, _ = db.Exec("DROP TABLE " + r.Config.Table) }) // only to free the disk
	execAll := func(statements []string) {
		for _, statement := range statements {
			r.Exec(statement)
		}
	}

	execAll(m.Freeze)
	if s.statistics == afterEarlierBacklog {
		r.fill(2000, r.Mail)
		stop := r.Relay()
		r.Flush()
		stop()
		execAll(m.Analyze)
	}

	queues := []*Queue{r.Mail}
	if s.full {
		queues = append(queues, r.Queue("full", workqueue.Config{MaxReady: 1}))
		_, err := queues[1].Submit(t.Context(), "fills it")
		require.NoError(t, err)
	}
	r.fill(rows, queues...)
	if s.statistics == duringBacklog {
		execAll(m.Analyze)
	}

	r.measure(m.Meters, "mail", rows/len(queues), func() { r.Relay() })
	if s.full {
		r.measure(m.Meters, "full", rows/2, func() {
			_, err := queues[1].Purge(t.Context(), workqueue.Filter{States: []string{"ready"}})
			require.NoError(t, err)
		})
	}
}

// fill makes so many rows wait, for the queues in turn. They are duplicates, so the cluster stays small.
func (r *Rig) fill(rows int, queues ...*Queue) {
	for _, q := range queues {
		r.Commit(q, "x", workqueue.Unique("same", 0))
	}
	for have := len(queues); have < rows; have *= 2 {
		r.Exec("INSERT INTO %s (token, queue, task, created) SELECT token, queue, task, created FROM %s WHERE batch = 0 AND id > 0 " +
			fmt.Sprint("ORDER BY id LIMIT ", min(have, rows-have)))
	}
}

// measure counts the work from start until the rows of a queue are relayed.
func (r *Rig) measure(meters []Meter, queue string, rows int, start func()) {
	var before []int64
	for _, m := range meters {
		before = append(before, m.Total(r))
	}
	start()
	require.NoError(r.T, r.Box.FlushQueue(r.T.Context(), queue))
	for i, m := range meters {
		each := float64(m.Total(r)-before[i]) / float64(rows)
		r.T.Logf("queue %s: %.1f %s for each row", queue, each, m.Unit)
		assert.Positive(r.T, each, m.Unit)
		assert.LessOrEqual(r.T, each, m.Limit, m.Unit)
	}
}
