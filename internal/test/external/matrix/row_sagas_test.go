package matrix

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func init() {
	row(feature{
		name:     "sagas",
		packages: []string{"workqueue/saga"},
		workload: useSagas,
		drains:   "finishes",
		promises: promises{
			"no-new-work": "A node that is leaving begins no further step.",
			"finishes":    "A run that was started ends as done, undone or stuck, as its steps decide.",
			"state":       "Each call sees the last committed state.",
			"compensated": "If a step fails, the steps so far are undone.",
			"repeats":     "A call that has succeeded is repeated only after a failure of its node.",
		},
	})
}

func useSagas(name string) program {
	type order struct {
		ID                          string
		Declined, Invalid, Reserved bool
	}
	var calls tally
	return func(p *process) (step, error) {
		reserve := func(ctx context.Context, call saga.Call, o *order) error {
			if err := pause(ctx, workTime); err != nil {
				return err
			}
			p.check("repeats", calls.add(fmt.Sprint(o.ID, " undo=", call.Undo)) == 1 || p.mayRepeat(), "%+v", call)
			o.Reserved = !call.Undo
			return nil
		}
		charge := func(_ context.Context, _ saga.Call, o *order) error {
			p.check("no-new-work", !p.stopping() || p.allows(context.DeadlineExceeded), "%s charged %s", p.Name(), o.ID)
			if o.Invalid {
				return errors.New("no such account")
			}
			p.check("state", o.Reserved, "%+v", o)
			if o.Declined {
				return saga.Fail(errors.New("card declined"))
			}
			return nil
		}
		orders, err := saga.Open(p.Node, name, saga.Config{},
			saga.Step[order]{Name: "reserve", Do: reserve, Undo: reserve},
			saga.Step[order]{Name: "charge", Do: charge, Final: true, Attempts: 1})
		if err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error { return orders.Handle(ctx, workqueue.Workers{N: 4}) })
		return func(ctx context.Context, c *call) error {
			return together(3, func(i int) error {
				o, status := order{ID: fmt.Sprint(c.id, "-", i), Declined: i == 1, Invalid: i == 2}, saga.Done
				if err := orders.Start(ctx, o.ID, o); err != nil {
					return err
				}
				if o.Invalid {
					status = saga.Stuck
				}
				if o.Declined {
					status = saga.Undone
					c.eventually("compensated", calls.has(o.ID+" undo=true"))
				}
				c.eventually("finishes", func(ctx context.Context, n *node.Node) error {
					run, err := saga.Inspect(n).Run(ctx, name, o.ID)
					return cmp.Or(err, want(run.Status == status, "run %s is %v: %s", o.ID, run.Status, run.Err))
				})
				_, err := orders.Wait(ctx, o.ID)
				if c.undone() {
					return errNotYet
				}
				return err
			})
		}, nil
	}
}
