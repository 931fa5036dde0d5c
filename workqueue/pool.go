package workqueue

import (
	"github.com/clatter-go/clatter/workqueue/internal/check"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// Pool limits how many handlers of several durable queues run at once in this process; see [Workers].
// It needs no closing.
//
// A handler frees its worker while it waits with its own context in [Queue.Wait], in
// [Queue.GroupProgress] or for a saga's run. It then takes the next free worker. It exceeds the limit only
// if that context has ended or, in a pool of more than one, if it has waited for half of what was left of its
// Timeout. A hung handler frees its worker too, unless the pool has only one.
// The pool logs a warning when it exceeds its size, and [NewStrictPool] forbids that.
type Pool struct{ shared executor.SharedPool }

// NewPool returns a pool of n workers. [Queue.Handle] refuses the pool unless n is 1 to 65 536.
func NewPool(n int) *Pool { return &Pool{executor.SharedPool{Size: n}} }

// NewStrictPool is like [NewPool], but the pool never exceeds its size. Use it if n stands for a hard
// limit, such as memory. A handler still frees its worker while it waits for a task. The costs are:
//
//   - A wait returns only when a worker is free, even after its context has ended, so the attempt can time out.
//   - A hung handler keeps its worker, so n of them block all queues of the pool.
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
