package lock_test

import (
	"context"
	"fmt"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
)

func ExampleRetain() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer func() { _ = n.Close() }()
	if err := n.Ready(ctx); err != nil {
		fmt.Println(err)
		return
	}

	var last lock.Token
	update := func(opts ...lock.Option) {
		err := n.Mutex("account/7").Do(ctx, func(_ context.Context, h *lock.Hold) error {
			fmt.Println("new token:", h.Token() > last)
			last = h.Token()
			return nil
		}, opts...)
		if err != nil {
			fmt.Println(err)
		}
	}
	update(lock.Retain(30 * time.Second)) // one commit
	update(lock.Retain(30 * time.Second)) // none: the node still has the lock
	update(lock.AsyncUnlock())            // any other request recalls it
	// Output:
	// new token: true
	// new token: false
	// new token: true
}
