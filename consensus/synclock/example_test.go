package synclock_test

import (
	"context"
	"fmt"
	"log"

	"github.com/clatter-go/clatter/consensus/synclock"
	"github.com/clatter-go/clatter/node"
)

func Example() {
	err := node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		mu := synclock.New(n.Mutex("reports"), func(err error) { log.Println("lock:", err) })
		mu.Lock()
		defer mu.Unlock()
		fmt.Println("holding the lock:", mu.Hold().Valid())
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: holding the lock: true
}
