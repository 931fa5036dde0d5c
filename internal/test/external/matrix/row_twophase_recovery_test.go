package matrix

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
)

func init() {
	row(feature{
		name:     "twophase_recovery",
		packages: []string{"consensus/twophase"},
		workload: useTwoPhaseRecovery,
		detail:   true,
		drains:   "completed",
		promises: promises{
			"completed": "Recovery completes a transaction that Do has left with ErrPending.",
			"conflict":  "A repeated request returns ErrAborted with ErrConflict, unless it cannot begin.",
			"recoverer": "A recoverer is elected while Run is called and transactions are accepted.",
			"reported":  "Inspect shows a branch that recovery cannot finish, if the recoverer can write.",
		},
	})
}

// A slowDatabase refuses the first eight attempts to commit each branch.
type slowDatabase struct {
	database
	attempts tally
}

func (d *slowDatabase) Commit(ctx context.Context, id twophase.ID) error {
	if d.attempts.add(string(id)) <= 8 {
		return errors.New("the database is busy")
	}
	return d.database.Commit(ctx, id)
}

func useTwoPhaseRecovery(name string) program {
	orders := &slowDatabase{}
	return func(p *process) (step, error) {
		co, err := twophase.Open(p.Node, name, map[string]twophase.Participant{"orders": orders}, twophase.Config{})
		if err != nil {
			return nil, err
		}
		p.serve(co.Run)
		return func(ctx context.Context, c *call) error {
			key := name + "/" + c.id
			var branch twophase.ID
			order := func(ctx context.Context, tx *twophase.Tx) error {
				tx.KV(func(tx *kv.Tx) error {
					tx.Put(key, nil, kv.IfAbsent())
					return nil
				})
				return tx.Prepare(ctx, "orders", func(ctx context.Context, id twophase.ID) error {
					branch = cmp.Or(branch, id)
					return orders.prepare(key)(ctx, id)
				})
			}
			if err := co.Do(ctx, order); !errors.Is(err, twophase.ErrPending) {
				return err
			}
			c.eventually("completed", func(context.Context, *node.Node) error {
				return want(orders.committed.get(key) == 1 || c.undone(), "%s is still prepared", key)
			})
			if err := pause(ctx, workTime); err != nil {
				return err
			}
			err := co.Do(ctx, order)
			c.check("conflict", errors.Is(err, kv.ErrConflict) || c.excuses(err), "%v", err)
			if err := pause(ctx, 2*period+workTime); err != nil {
				return err
			}
			status, err := twophase.Inspect(ctx, p.Node, name)
			shown := slices.ContainsFunc(status.Report.InDoubt, func(d twophase.Doubt) bool { return d.ID == branch })
			c.check("reported", shown || !orders.inDoubt(key) || c.excuses(consensus.ErrNoQuorum), "%+v: %v", status, err)
			c.check("recoverer", err != nil || status.Recoverer != "" || !orders.inDoubt(key) || c.mayRepeat(), "nobody recovers %s", key)
			return err
		}, nil
	}
}
