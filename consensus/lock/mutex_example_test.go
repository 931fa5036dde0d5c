package lock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"sync"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
)

// Do waits for the lock, runs the function and unlocks. Prefer it to Lock unless the lock must
// outlive one function.
func ExampleMutex_Do() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}) // a cluster of one
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = n.Leave(ctx) }()

	// The function's context is cancelled before anyone else can get the lock, so pass it to all real work.
	// The token rises with every holder, which lets a database refuse a holder that was paused.
	var last lock.Token
	send := func(_ context.Context, h *lock.Hold) error {
		fmt.Println("sending the invoice with a higher token:", h.Token() > last)
		last = h.Token()
		return nil
	}

	// The callers take turns, whether they are on one node or on several.
	var callers sync.WaitGroup
	for range 3 {
		callers.Go(func() {
			err := n.Mutex("invoice/42").Do(ctx, send)
			if errors.Is(err, lock.ErrLost) {
				fmt.Println("done, but the work may have overlapped with the next holder's")
			} else if err != nil { // this includes the function's own error, even if the lock was lost
				fmt.Println("failed or interrupted:", err)
			}
		})
	}
	callers.Wait()
	// Output:
	// sending the invoice with a higher token: true
	// sending the invoice with a higher token: true
	// sending the invoice with a higher token: true
}

// Lock waits for the lock and returns a hold, which the caller must unlock. Its context limits
// only the wait, so do the work under the hold's context.
func ExampleMutex_Lock() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}) // a cluster of one
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = n.Leave(ctx) }()

	waiting, cancel := context.WithTimeout(ctx, time.Minute)
	h, err := n.Mutex("invoice/42").Lock(waiting)
	cancel() // this does not release the lock
	if err != nil {
		fmt.Println("not locked:", err) // there is nothing to unlock
		return
	}
	defer func() { _ = h.Unlock(ctx) }() // for an early return; Unlock may be repeated

	// The hold's context is cancelled when the lock is lost or unlocked.
	work := h.Context()
	fmt.Println("may work:", work.Err() == nil)

	if err := h.Unlock(ctx); err != nil {
		fmt.Println("unlocking:", err)
	}
	fmt.Println("may work:", work.Err() == nil)
	// Output:
	// may work: true
	// may work: false
}

// TryLock fails instead of waiting, so a job can skip what another caller is already doing.
func ExampleMutex_TryLock() {
	ctx := context.Background()
	n, err := node.Start(ctx, node.Config{Name: "alice", Logger: slog.New(slog.DiscardHandler)}) // a cluster of one
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = n.Leave(ctx) }()

	// Another job is working on the invoice. It would exclude this one from any node, including the same.
	other, err := n.Mutex("invoice/42").Lock(ctx, lock.WithOwner("nightly billing"))
	if err != nil {
		fmt.Println("not locked:", err)
		return
	}
	defer func() { _ = other.Unlock(ctx) }()

	h, err := n.Mutex("invoice/42").TryLock(ctx)
	if held, ok := errors.AsType[*lock.LockedError](err); ok {
		fmt.Printf("skipping: held by %s on %s\n", held.Holder.Label, held.Holder.Node)
		return
	}
	if err != nil { // for example, there is no quorum
		fmt.Println("not locked:", err)
		return
	}
	defer func() { _ = h.Unlock(ctx) }()
	fmt.Println("sending the invoice with token", h.Token()) // do the work under h.Context()
	// Output:
	// skipping: held by nightly billing on alice
}
