package lock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
)

// Readers share the lock. Who has written goes on to read without letting another writer in.
func ExampleRWMutex() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	prices := n.RWMutex("prices")
	write, err := prices.Lock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	read, err := prices.Downgrade(ctx, write)
	if err != nil {
		log.Fatal(err)
	}
	beside, err := prices.TryRLock(ctx)
	fmt.Println("another reader:", err)
	_, err = prices.TryLock(ctx)
	fmt.Println("a writer is kept out:", errors.Is(err, lock.ErrLocked))
	fmt.Println(errors.Join(read.Unlock(ctx), beside.Unlock(ctx)))
	// Output:
	// another reader: <nil>
	// a writer is kept out: true
	// <nil>
}

// At most three exports run at one time in the whole cluster.
func ExampleSemaphore() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	exports := n.Semaphore("exports", 3)
	h, err := exports.Acquire(ctx, 2)
	if err != nil {
		log.Fatal(err)
	}
	for name := range h.Tokens() { // each name has a token of its own
		fmt.Println(name)
	}
	_, err = exports.TryAcquire(ctx, 2)
	fmt.Println("two more:", errors.Is(err, lock.ErrLocked))
	fmt.Println(h.Unlock(ctx))
	// Output:
	// exports#0
	// exports#1
	// two more: true
	// <nil>
}

// Two transfers between the same accounts, in whatever direction, never wait for one another
// for ever.
func Example_severalLocks() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	h, err := n.LockAll(ctx, []string{"account/bob", "account/ann"})
	if err != nil {
		log.Fatal(err)
	}
	for name := range h.Tokens() { // each name has a token of its own
		fmt.Println(name)
	}
	fmt.Println(h.Unlock(ctx))
	// Output:
	// account/ann
	// account/bob
	// <nil>
}

// A function that locks for itself may be called by one that has the lock already.
func ExampleReentrant() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n := alone(ctx)
	defer n.Close()

	var last lock.Token
	book := func(ctx context.Context, what string) error {
		return n.Mutex("ledger").Do(ctx, func(_ context.Context, h *lock.Hold) error {
			fmt.Println(what, "under a new token:", h.Token() > last)
			last = h.Token()
			return nil
		}, lock.Reentrant())
	}
	err := n.Mutex("ledger").Do(ctx, func(ctx context.Context, _ *lock.Hold) error {
		return errors.Join(book(ctx, "debit"), book(ctx, "credit"))
	})
	fmt.Println(err, book(ctx, "fee"))
	// Output:
	// debit under a new token: true
	// credit under a new token: false
	// fee under a new token: true
	// <nil> <nil>
}
