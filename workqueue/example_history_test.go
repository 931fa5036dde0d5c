package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/workqueue"
)

// A follower stops after one end, and later continues from its cursor. An end whose task was purged in the
// meantime is counted in a gap.
func ExampleQueue_Ends() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n, q := start[string](ctx, "receipts", workqueue.Config{})
	defer func() { _ = n.Leave(ctx) }()

	for _, order := range []string{"order/1", "order/2", "order/3"} {
		id, err := q.Submit(ctx, "receipt", workqueue.OrderKey(order))
		if err == nil {
			err = q.Cancel(ctx, id, "refunded")
		}
		if err != nil {
			fmt.Println(err)
			return
		}
	}

	cursor := "" // the oldest task that is kept
	printNextEnd := func() {
		for end, err := range q.Ends(ctx, cursor) {
			if errors.Is(err, workqueue.ErrGap) {
				fmt.Println("missed:", end.Missed)
				continue
			}
			if err != nil {
				fmt.Println(err)
				return
			}
			fmt.Println(end.Task.OrderKey, "is", end.Task.State)
			cursor = end.Cursor
			return
		}
	}
	printNextEnd()

	if _, err := q.Purge(ctx, workqueue.Filter{States: []string{"cancelled"}, Key: "order/2"}); err != nil {
		fmt.Println(err)
		return
	}
	printNextEnd()
	// Output:
	// order/1 is cancelled
	// missed: 1
	// order/3 is cancelled
}

// Only the dead tasks with one error are run again.
func ExampleQueue_Redrive_byError() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n, q := start[string](ctx, "emails", workqueue.Config{MaxAttempts: 1})
	defer func() { _ = n.Leave(ctx) }()

	for _, cause := range []string{"dial: connection refused", "no such mailbox", "write: connection refused"} {
		if _, err := q.Submit(ctx, "hello"); err != nil {
			fmt.Println(err)
			return
		}
		r, err := q.Reserve(ctx, time.Minute)
		if err == nil {
			err = r.Nack(ctx, errors.New(cause))
		}
		if err != nil {
			fmt.Println(err)
			return
		}
	}

	fmt.Println(q.Redrive(ctx, workqueue.Filter{ErrContains: "connection refused"}))
	// Output: 2 <nil>
}
