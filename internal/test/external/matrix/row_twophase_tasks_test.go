package matrix

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "twophase_tasks",
		packages: []string{"consensus/twophase"},
		workload: useTwoPhaseTasks,
		promises: promises{
			"task": "The task of a transaction runs if and only if it commits, even while another participant is down.",
		},
	})
}

// downServer is a PostgreSQL server that accepts no connection. With it, transactions have outcome
// keys and recovery moves from node to node.
type downServer struct{}

func (d downServer) Connect(context.Context) (driver.Conn, error) { return d.Open("") }
func (d downServer) Driver() driver.Driver                        { return d }
func (downServer) Open(string) (driver.Conn, error)               { return nil, errors.New("connection refused") }

func useTwoPhaseTasks(name string) program {
	orders := &database{}
	var ran tally
	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		down := sql.OpenDB(downServer{})
		co, err := twophase.Open(p.Node, name, map[string]twophase.Participant{"orders": orders, "down": twophase.Postgres(down)}, twophase.Config{})
		if err != nil {
			return nil, errors.Join(err, down.Close())
		}
		p.serve(func(ctx context.Context) error { return errors.Join(co.Run(ctx), down.Close()) })
		p.serve(func(ctx context.Context) error {
			return q.Handle(ctx, func(_ context.Context, task *workqueue.Task[string]) error {
				ran.add(task.Payload)
				return nil
			}, workqueue.Workers{N: 1})
		})
		return func(ctx context.Context, c *call) error {
			err := co.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
				tx.KV(func(keys *kv.Tx) error {
					_, err := q.Submit(ctx, c.id, workqueue.InTx(keys))
					return err
				})
				return tx.Prepare(ctx, "orders", orders.prepare(c.id))
			})
			c.eventually("task", func(context.Context, *node.Node) error {
				runs, commits := ran.get(c.id), orders.committed.get(c.id)
				return want(min(runs, 1) == commits, "%d runs and %d commits after: %v", runs, commits, err)
			})
			return p.underLease(err)
		}, nil
	}
}
