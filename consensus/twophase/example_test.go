package twophase_test

import (
	"context"
	"fmt"
	"log"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/twophase"
	"github.com/clatter-go/clatter/node"
)

// wallet is a participant in memory. A real one stores its prepared branches durably, and also
// implements twophase.Identifier.
type wallet struct {
	mu       sync.Mutex
	balance  int
	prepared map[twophase.ID]int
}

// add returns the work of a branch that changes the balance.
func (w *wallet) add(amount int) func(context.Context, twophase.ID) error {
	return func(_ context.Context, id twophase.ID) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.prepared[id] = amount
		return nil
	}
}

func (w *wallet) Commit(_ context.Context, id twophase.ID) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if amount, ok := w.prepared[id]; ok {
		w.balance += amount
		delete(w.prepared, id)
	}
	return nil
}

func (w *wallet) Rollback(_ context.Context, id twophase.ID) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.prepared, id)
	return nil
}

func (w *wallet) Prepared(context.Context) ([]twophase.ID, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Keys(w.prepared)), nil
}

// A transfer commits in two participants. For databases, see the example of Postgres.
func Example() {
	from := &wallet{balance: 100, prepared: map[twophase.ID]int{}}
	to := &wallet{prepared: map[twophase.ID]int{}}

	err := node.Run(context.Background(), node.Config{}, func(ctx context.Context, n *node.Node) error {
		c, err := twophase.Open(n, "bank", map[string]twophase.Participant{"from": from, "to": to}, twophase.Config{Timeout: time.Minute})
		if err != nil {
			return err
		}
		go func() { log.Println("recovery stopped:", c.Run(ctx)) }()

		return c.Do(ctx, func(ctx context.Context, tx *twophase.Tx) error {
			if err := tx.Prepare(ctx, "from", from.add(-30)); err != nil {
				return err
			}
			return tx.Prepare(ctx, "to", to.add(30))
		})
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(from.balance, to.balance)
	// Output: 70 30
}
