package matrix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

func init() {
	row(feature{
		name:     "saga_waits",
		packages: []string{"workqueue/saga"},
		workload: useSagaWaits,
		drains:   "ends",
		promises: promises{
			"ends":   "A waiting run is done after its signal, and undone after its deadline.",
			"signal": "A step that requires a signal is called only with its value.",
		},
	})
}

func useSagaWaits(name string) program {
	return func(p *process) (step, error) {
		approve := func(_ context.Context, call saga.Call, id *string) error {
			p.check("signal", call.Signal == *id, "%+v", call)
			return nil
		}
		s, err := saga.Open(p.Node, name, saga.Config{},
			saga.Step[string]{Name: "approve", Signal: saga.SignalRequired, Do: approve}, saga.Step[string]{Name: "rest", Delay: time.Second})
		if err != nil {
			return nil, err
		}
		p.serve(func(ctx context.Context) error { return s.Handle(ctx, workqueue.Workers{N: 4}) })
		return func(ctx context.Context, c *call) error {
			ends := func(id string, status saga.Status) {
				c.eventually("ends", func(ctx context.Context, n *node.Node) error {
					run, err := saga.Inspect(n).Run(ctx, name, id)
					setBack := time.Now().Before(run.Started) // waits and deadlines follow the wall clock
					return cmp.Or(err, want(run.Status == status || setBack, "run %s is %v: %s", id, run.Status, run.Err))
				})
			}
			approved, ignored := fmt.Sprint(c.id, "-approved"), fmt.Sprint(c.id, "-ignored")
			_, err := p.KV(name).Txn(ctx, func(tx *kv.Tx) error {
				return errors.Join(s.StartInTx(ctx, tx, approved, approved), s.StartInTx(ctx, tx, ignored, ignored, saga.Deadline(time.Now().Add(time.Second))))
			})
			if err != nil {
				return err
			}
			ends(ignored, saga.Undone)
			if err := pause(ctx, workTime); err != nil {
				return err
			}
			if err = s.Signal(ctx, approved, "approve", approved); c.undone() {
				return errNotYet
			} else if err == nil {
				ends(approved, saga.Done)
			}
			return err
		}, nil
	}
}
