package matrix

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"strings"
	"time"

	_ "github.com/ncruces/go-sqlite3/driver"
	"github.com/ncruces/go-sqlite3/vfs/memdb"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/outbox"
)

func init() {
	row(feature{
		name:     "outbox",
		whenFull: waits,
		packages: []string{"workqueue/outbox"},
		workload: useOutbox,
		promises: promises{
			"no-quorum":   "Submit needs only the database.",
			"exactly-one": "A committed row becomes exactly one task. With Keep, that holds across a restore.",
			"rolled-back": "A row that was rolled back becomes no task.",
		},
	})
}

func useOutbox(name string) program {
	file := rand.Text()
	memdb.Create(file, nil)
	var committed tally
	return func(p *process) (step, error) {
		db, err := sql.Open("sqlite3", "file:/"+file+"?vfs=memdb&_txlock=immediate")
		if err != nil {
			return nil, err
		}
		db.SetMaxOpenConns(1)
		p.atExit(func() { _ = db.Close() })
		box, errBox := outbox.Open(p.ctx, p.Node, db, name, outbox.Config{Poll: period, Keep: time.Hour})
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{})
		if err := cmp.Or(errBox, err); err != nil {
			return nil, err
		}
		p.serve(box.Run)
		p.serve(func(ctx context.Context) error {
			return q.Handle(ctx, func(_ context.Context, t *workqueue.Task[string]) error {
				p.check("rolled-back", !strings.HasPrefix(t.Payload, "rolled back"), "%s ran", t.Payload)
				return nil
			}, workqueue.Workers{N: 1})
		})
		insert := func(payload string, end func(*sql.Tx) error) error {
			tx, err := db.Begin()
			if err != nil {
				return err
			}
			return cmp.Or(outbox.Submit(context.Background(), box, tx, q, payload), end(tx))
		}
		return func(ctx context.Context, c *call) error {
			err := cmp.Or(insert("rolled back "+c.id, (*sql.Tx).Rollback), insert(c.id, (*sql.Tx).Commit))
			if p.check("no-quorum", err == nil || p.stopping(), "%v", err); err != nil {
				return err
			}
			committed.add(name)
			c.eventually("exactly-one", func(ctx context.Context, n *node.Node) error {
				q, err := workqueue.Open[string](n, name, workqueue.Config{})
				if err != nil {
					return err
				}
				s, err := q.Stats(ctx)
				return cmp.Or(err, want(int(s.Succeeded) == committed.get(name), "%d tasks for %d rows", s.Succeeded, committed.get(name)))
			})
			return box.Flush(ctx)
		}, nil
	}
}
