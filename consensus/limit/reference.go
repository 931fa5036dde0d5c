// Package limit follows these rules in less common cases.
//
// # Size of a lease
//
// A node leases what its waiting callers need, or up to 2.5 s of refill in advance, and returns what it
// does not use. If it stops, the tokens of its lease count as taken.
//
// # Changes and restores
//
// A change of limit never forgives what a key has taken. After 20 of 20 tokens, lowering Burst to 10 and raising it
// to 25 leaves 5. Under the lower limit, the key is served at that limit's rate. After a restore, a key has the lower
// of its present tokens and those in the backup, refilled for the backup's age.
//
// # Permissions
//
// Under a policy, [Limiter.Peek] needs the action read. [Limiter.Refund] and [Limiter.Reset] need write.
package limit
