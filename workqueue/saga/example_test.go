package saga_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/saga"
)

// A failed step turns the run back. Its own Undo runs first, because it may have had an effect.
func Example() {
	type Order struct{ Item string }
	say := func(action string) func(context.Context, saga.Call, *Order) error {
		return func(_ context.Context, _ saga.Call, o *Order) error {
			fmt.Println(action, o.Item)
			return nil
		}
	}
	charge := func(context.Context, saga.Call, *Order) error { return saga.Fail(errors.New("card declined")) }

	err := node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		orders, err := saga.Open(n, "orders", saga.Config{},
			saga.Step[Order]{Name: "reserve", Do: say("reserve"), Undo: say("release")},
			saga.Step[Order]{Name: "charge", Do: charge, Undo: say("refund")},
			saga.Step[Order]{Name: "ship", Do: say("ship"), Final: true},
		)
		if err != nil {
			return err
		}
		go func() { log.Println("workers stopped:", orders.Handle(ctx, workqueue.Workers{})) }()

		if err := orders.Start(ctx, "order-17", Order{Item: "mug"}); err != nil {
			return err
		}
		run, err := orders.Wait(ctx, "order-17")
		if err != nil {
			return err
		}
		fmt.Println(run.Status, "at", run.Step)
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// reserve mug
	// refund mug
	// release mug
	// undone at charge
}

// A step waits up to three days for an approval, without holding a worker.
func ExampleSaga_Signal() {
	type Refund struct{ Ticket string }
	approve := func(_ context.Context, c saga.Call, r *Refund) error {
		r.Ticket = c.Signal
		return nil
	}

	err := node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		refunds, err := saga.Open(n, "refunds", saga.Config{},
			saga.Step[Refund]{Name: "approve", Do: approve, Signal: saga.SignalRequired, Delay: 72 * time.Hour},
		)
		if err != nil {
			return err
		}
		go func() { log.Println("workers stopped:", refunds.Handle(ctx, workqueue.Workers{})) }()

		if err := refunds.Start(ctx, "order-17", Refund{}); err != nil {
			return err
		}
		if err := refunds.Signal(ctx, "order-17", "approve", "ticket 4711"); err != nil {
			return err
		}
		run, err := refunds.Wait(ctx, "order-17")
		if err != nil {
			return err
		}
		fmt.Println(run.Status, "with", run.State.Ticket)
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: done with ticket 4711
}
