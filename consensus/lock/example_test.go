package lock_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

// alone starts a cluster of one on loopback; a real one sets Listen, Join, Expect and Secret.
func alone(ctx context.Context) *node.Node {
	n, err := node.Start(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	return n
}

func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	store := lock.NewMemoryFence() // a resource that refuses who was overtaken
	var first lock.Token
	err := n.Mutex("invoice/42").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
		first = h.Token()
		return store.Run(ctx, "invoice/42", h.Token(), func(context.Context) error {
			fmt.Println("posted")
			return nil
		})
	})
	fmt.Println(err)
	h, err := n.Mutex("invoice/42").TryLock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("the next holder has a higher token:", h.Token() > first)
	fmt.Println(h.Unlock(ctx))
	// Output:
	// posted
	// <nil>
	// the next holder has a higher token: true
	// <nil>
}
