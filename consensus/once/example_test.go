package once_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node"
)

// A webhook that is delivered twice charges once.
func ExampleDo() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)
	for range 2 {
		receipt, replayed, err := once.Do(ctx, n, "payment/42", func(ctx context.Context, _ lock.Token) (string, error) {
			fmt.Println("charging")
			return "receipt 7", nil
		})
		fmt.Println(receipt, replayed, err)
	}
	// Output:
	// charging
	// receipt 7 false <nil>
	// receipt 7 true <nil>
}
