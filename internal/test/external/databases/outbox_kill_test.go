package databases

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	osexec "os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/external/databases/outboxsuite"
	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

// outboxRole holds an outboxJob in JSON. With it the test binary is a relay's process.
const outboxRole = "CLATTER_OUTBOX_JOB"

type outboxJob struct {
	Source outboxSource
	Config outbox.Config
	Join   string
}

func (j outboxJob) run(t *testing.T) {
	r := outboxsuite.New(t, outboxNode(t, j.Join), j.Source.open(t), j.Config)
	fmt.Println("ready")
	_, _ = fmt.Scanln()
	r.Relay()
	_, _ = io.Copy(io.Discard, os.Stdin) // until the parent has gone
}

// start returns once the process has joined the cluster.
func (j outboxJob) start(t *testing.T) (relay, kill func()) { return j.startIn(t, os.Args[0]) }

// startIn is start in another build of these tests.
func (j outboxJob) startIn(t *testing.T, binary string) (relay, kill func()) {
	text, err := json.Marshal(j)
	require.NoError(t, err)
	cmd := osexec.Command(binary, "-test.run=^TestOutboxWithKilledRelaysAndDatabaseRestarts$")
	cmd.Env = append(os.Environ(), outboxRole+"="+string(text))
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	p := proc.Start(t, cmd)
	line, err := p.Line()
	require.NoError(t, err)
	require.Equal(t, "ready", line)
	return func() { _, _ = fmt.Fprintln(stdin) }, p.Kill
}

func TestOutboxWithKilledRelaysAndDatabaseRestarts(t *testing.T) {
	var job outboxJob
	if text := os.Getenv(outboxRole); text != "" {
		require.NoError(t, json.Unmarshal([]byte(text), &job))
		job.run(t)
		return
	}
	t.Parallel()
	source, disrupt := outboxDisruptable(t)
	r := outboxsuite.New(t, outboxNode(t), source.open(t), outbox.Config{Poll: 5 * time.Millisecond})
	r.Exec("CREATE TABLE %s_orders (name VARCHAR(20))")
	job = outboxJob{source, r.Config, r.Node.Addr()}
	tasks := func() int {
		s, err := r.Mail.Stats(t.Context())
		require.NoError(t, err)
		return s.Ready
	}
	var relay, kill [7]func()
	for i := range relay {
		relay[i], kill[i] = job.start(t)
	}
	relay[0]()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
				_ = outboxOrder(r) // the orders table says which have committed
			}
		})
	}
	for i := range len(relay) - 1 {
		relay[i+1]()
		if i%3 == 1 {
			disrupt()
		}
		before := tasks()
		r.Await("the relays make progress", func() bool { return tasks() > before+20 })
		kill[i]()
	}
	stop()
	writers.Wait()

	r = outboxsuite.New(t, r.Node, source.open(t), r.Config) // without broken connections
	r.Flush()
	rows, err := r.DB.Query("SELECT name FROM " + r.Config.Table + "_orders")
	require.NoError(t, err)
	var orders []string
	for rows.Next() {
		orders = append(orders, "")
		require.NoError(t, rows.Scan(&orders[len(orders)-1]))
	}
	require.NoError(t, rows.Err())
	slices.Sort(orders)
	t.Logf("%d orders, %d tasks", len(orders), tasks())
	require.Equal(t, orders, slices.Sorted(slices.Values(r.Tasks(r.Mail))))
}

// outboxDisruptable returns a PostgreSQL server with a function that crashes and restarts it. The
// MariaDB server is shared, so there the function kills the source's connections.
func outboxDisruptable(t *testing.T) (outboxSource, func()) {
	if onMariaDB() {
		source, user := outboxSources(t)["mariadb"], ""
		require.NoError(t, source.open(t).QueryRow("SELECT SUBSTRING_INDEX(USER(), '@', 1)").Scan(&user))
		admin := outboxSource{"mysql", os.Getenv("CLATTER_SQL")}.open(t)
		return source, func() { exec(t, admin, "KILL USER "+user) }
	}
	server := pgName()
	d := pgDatabase{hosts: pgControl(t, "pg_start", server, "-F -c shared_buffers=16MB")[0], name: "app"}
	return outboxSource{"pgx", d.dsn("pgx", "app")}, func() { pgControl(t, "pg", server, "pg_ctl", "-w", "-m", "immediate", "restart") }
}

// outboxOrder writes an order with its task. Orders overtake each other, and a fifth is rolled back.
func outboxOrder(r *outboxsuite.Rig) error {
	tx, err := r.DB.Begin()
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	name := pgName()
	if err := outbox.Submit(context.Background(), r.Box, tx, r.Mail, name); err != nil {
		return err
	}
	time.Sleep(rand.N(10 * time.Millisecond))
	if _, err := tx.Exec("INSERT INTO " + r.Config.Table + "_orders VALUES ('" + name + "')"); err != nil || rand.N(5) == 0 {
		return err
	}
	return tx.Commit()
}

func TestOutboxThroughAFailoverToASynchronousStandby(t *testing.T) {
	t.Parallel()
	pair := newPGPair(t)
	r := outboxsuite.New(t, outboxNode(t), pair.open(t, "pgx"), outbox.Config{})
	r.Commit(r.Mail, "before")
	pair.cutReplication(t)
	r.Relay()
	r.Await("the row is a task", func() bool { return len(r.Tasks(r.Mail)) == 1 })
	pair.failOver(t) // the standby still has the row

	r = outboxsuite.New(t, r.Node, pair.open(t, "pgx"), r.Config)
	r.Commit(r.Mail, "after")
	r.Expect("before", "after")
}
