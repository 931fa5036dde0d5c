// Package lock provides locks that the nodes of a cluster share: mutexes, read locks and semaphores.
//
// Get a lock by its name from a node, and run a function under it:
//
//	// n is a *node.Node.
//	err := n.Mutex("invoice/42").Do(ctx, func(ctx context.Context, h *lock.Hold) error {
//		return sendInvoice(ctx, h.Token()) // ctx ends before another caller gets the lock
//	})
//
// Waiters are served in arrival order. A name needs no setup or cleanup, so you can use one for each
// invoice or customer.
//
//   - [Mutex.Lock] and [Mutex.TryLock] return a [Hold] that you unlock yourself.
//   - [RWMutex] admits one writer or many readers, and [Semaphore] a fixed number of holders.
//   - The node's LockAll takes several locks, all or none.
//   - [AsyncUnlock] saves the wait for the release. [Retain] also lets the node keep the lock until
//     another wants it, so that taking it again needs no network call.
//   - [WithTTL] and [WithSession] choose the lease, and [WithLockDelay] adds a pause after it has expired.
//   - [Mutex.Info] shows the holders and waiters.
//
// Locks are not reentrant: a request under the context of a hold of the same lock returns [ErrDeadlock],
// unless it has [Reentrant]. A cycle of waits among several locks is reported in the same way, if each
// request was made under the context of the hold that its caller has.
//
// Locks and holds are safe for concurrent use.
//
// # Losing a lock
//
// A hold is a lease that its node renews in the background. If renewal fails, the hold's context ends
// before anyone else is granted the lock, as long as clock rates agree within 10%. Pass that context to
// all work under the lock. [Mutex.Do] returns [ErrLost] if the lock was lost before the function returned nil.
//
// When a holder's node dies, the next waiter gets the lock after 1.1 times the session's TTL, which is 11 s
// by default, plus any time without a Raft leader and a second for each change of it. Without a quorum no
// lock is granted or freed, and the contexts of holds end with their leases.
//
// [Mutex.Revoke] and [WithMaxHold] end the holder's context. The lock is then free when the holder has
// unlocked it, or when the lease that it had at that moment has run out. Only [Mutex.RevokeUnsafe] frees a
// lock while its holder may still consider it valid.
//
// # Fencing
//
// A holder can be paused, lose its lease, and then complete a write that was already on its way. Each
// hold therefore has a [Token] that is larger than those of earlier holders, and the resource must refuse
// a smaller token than it has seen. [NewSQLFence], [FenceHandler] and [NewMemoryFence] make that check for
// a database, an HTTP service and one process. For the cluster's own keys, use kv.Guard.
//
// With Retain, consecutive holds on one node share a token. Otherwise the tokens of a name are consecutive
// while the cluster remembers it, which it does for every name in use and the 10,000 idle ones used last.
// A forgotten name continues above all forgotten tokens.
//
// # Limits
//
// A name has at most 256 bytes, a hold 128 names, and a semaphore 10,000 permits. By default a name can
// have 10,000 waiters. All locks, elections and semaphores together can have 1,000,000 holds, waits and
// lock delays, with 256 MiB for their labels, their values and 32 bytes for each hold that a wait is nested
// in. Beyond these defaults a request returns [consensus.ErrOverloaded], which names the limit, and has no
// effect. Unlocking and cancelling are never refused.
//
// The repository's docs/guides/locks.md is the guide to this package.
package lock
