// Package chaos shows how to test a service under random faults. The service, [Tickets], has a
// planted race that no test without faults finds.
//
//	go test ./examples/chaos -run 'TestTickets$' -seeds 20 -planted   # fails, and prints the seed
//	go test ./examples/chaos -run 'TestTickets$' -seeds 20            # the corrected service passes
package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

// Tickets issues consecutive ticket numbers from any node.
type Tickets struct {
	Node *node.Node
	// Planted leaves out the guard on the write. A holder that is cut off after its read then
	// loses the lock, and later overwrites the numbers that others have issued.
	Planted bool
}

// Next returns the next number.
func (t Tickets) Next(ctx context.Context) (int64, error) {
	hold, err := t.Node.Mutex("tickets").Lock(ctx, lock.WithTTL(3*time.Second))
	if err != nil {
		return 0, err
	}
	defer func() { _ = hold.Unlock(ctx) }() // a lock that cannot be released expires

	numbers := kv.MapOf[int64](t.Node.KV("tickets/"))
	last, _, err := numbers.Get(ctx, "last")
	if err != nil && !errors.Is(err, kv.ErrNotFound) {
		return 0, err
	}
	time.Sleep(500 * time.Millisecond) // print the ticket

	guard := []kv.PutOption{kv.Guard(hold)}
	if t.Planted {
		guard = nil
	}
	_, err = numbers.Put(ctx, "last", last+1, guard...)
	return last + 1, err
}
