package workqueue

import (
	"github.com/clatter-go/clatter/workqueue/internal/check"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// Pool limits how many handlers of several durable queues run at once in this process; see [Workers].
// It needs no closing.
//
// A handler frees its worker while it waits with its own context in [Queue.Wait], in [Queue.GroupProgress] or for
// a saga's run. It then continues on the next free worker, ahead of every new task. It keeps its worker while it
// waits for a lock or in [Queue.Progress].
//
// A pool exceeds its size in these cases, which [NewStrictPool] forbids:
//
//   - The context of a waiting handler has ended.
//   - A handler has waited for a worker for half of what was left of its Timeout, and the handlers ahead of it do
//     not advance fast enough. After its later waits, it goes on at once. This never happens in a pool of one.
//   - A hung handler has freed its worker, which it does unless the pool has only one.
//
// Only Workers.N limits the excess, and the pool starts nothing until it is below its size again. It logs "a pool
// runs more handlers than its size" at most once a minute. That warning counts hung handlers, but not those with a
// goroutine that still waits, or those that return within 100 ms of an interrupted wait.
//
// An idle pool writes no log entries. A pool hands out each task singly, which costs little for tasks of 1 ms, and
// about a fifth of the rate of empty ones (BenchmarkThreeBusyQueues).
type Pool struct{ shared executor.SharedPool }

// NewPool returns a pool of n workers. [Queue.Handle] refuses the pool unless n is 1 to 65 536.
func NewPool(n int) *Pool { return &Pool{executor.SharedPool{Size: n}} }

// NewStrictPool is like [NewPool], but the pool never exceeds its size. Use it if n stands for a hard
// limit, such as memory. A handler still frees its worker while it waits for a task. The costs are:
//
//   - A wait returns only when a worker is free, even after its context has ended, so the attempt can time out.
//     Allow for the pool's longest task in each Timeout, or give slow queues a Workers.N below n. The wait can
//     also delay a cancellation or the return of Handle. A handler that still waits one Lease after its context
//     has ended counts as hung.
//   - A hung handler keeps its worker, so n of them block all queues of the pool. Give a queue whose handlers
//     may hang a Workers.N below n too, and a low MaxAttempts.
//   - No timeout ends a deadlock on a sync.Mutex, so release locks before you wait.
//
// No pool can limit a goroutine that works while another one of the same handler waits, or one that outlives
// its handler. Join all waits before the work that the size protects.
func NewStrictPool(n int) *Pool { return &Pool{executor.SharedPool{Size: n, Strict: true}} }

const maxWeight = 1_000_000

func (w Workers) checkPool() error {
	switch {
	case w.Weight < 0 || w.Weight > maxWeight:
		return check.Invalid("Workers.Weight", "is %d, not 0 to %d", w.Weight, maxWeight)
	case w.Pool == nil && (w.Weight != 0 || w.Priority != 0):
		return check.Invalid("Workers.Pool", "is nil, so Weight and Priority would have no effect")
	case w.Pool != nil && (w.Pool.shared.Size < 1 || w.Pool.shared.Size > maxWorkers):
		return check.Invalid("Workers.Pool", "has %d workers, not 1 to %d", w.Pool.shared.Size, maxWorkers)
	}
	return nil
}

// share returns nil for workers without a pool.
func (w Workers) share() *executor.Share {
	if w.Pool == nil {
		return nil
	}
	return &executor.Share{Pool: &w.Pool.shared, Weight: max(w.Weight, 1), Priority: w.Priority}
}
