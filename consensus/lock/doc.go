// Package lock has the cluster's locks: first come first served, with fencing tokens.
//
// A hold is a value ([Hold]), not a state of the [Mutex]. Its context ends before
// anyone else can be granted the name, as long as clock rates agree within 10 %
// (S1, package session). What the holder does to the outside world is protected
// by its [Token] alone, and only where the resource checks it: see [Fence].
//
// # Invariants
//
// L1: a lock has at most one holder. L2: the tokens of a name grow and are never
// reused; they are consecutive as long as the cluster remembers the name. It remembers
// every name in use and the 10 000 idle ones used last, so that names may be used once
// and thrown away; one that was forgotten continues above all forgotten ones.
//
// # Who frees a lock early
//
// Only its holder. [Mutex.Revoke], [WithMaxHold] and election transfers mark the hold as
// ending: its context ends, and the name is free when the holder has unlocked, or at the
// deadline that its session had at that moment. [Mutex.RevokeUnsafe] is the exception.
//
// # Limits
//
// At most 10 000 wait for one name, 128 names are taken together, a semaphore has 10 000
// permits. All names of locks, elections and semaphores together have at most
// 1 000 000 holds, waits and running lock delays, and 256 MiB of labels, values and holds
// in whose context a wait is made (32 bytes each). One more is [consensus.ErrOverloaded],
// which says the bound, and leaves nothing behind. Unlock and cancelling are never refused.
//
// # Concurrency
//
// Everything here may be called from any goroutine.
//
// # Failure
//
// When the holder's node dies its session ends after at most 1.1 TTL (a change
// of leader costs a second more) and the next in line is granted in the same entry of
// the log. Without a quorum nothing is granted and nothing is freed; holders stop
// believing at their deadline.
package lock
