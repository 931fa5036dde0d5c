// Package bft is the client of Byzantine mode: locks, elections, keys and counters among parties
// that do not trust each other. A cluster of 3f+1 replicas tolerates f that lie. The replicas run
// in the nested module consensus/bft/replica, so this package adds no dependency.
//
// Byzantine mode is experimental and has had no security audit. See [Byzantine mode].
//
// A [Charter] lists the replicas and the members with their Ed25519 keys, and the names that each
// member may use. [Dial] connects a member to all replicas. The [Client] signs its requests and
// accepts an answer only when f+1 replicas have signed the same one. Reads are ordered like writes,
// so every call is linearizable. Leases run on cluster time, which advances when f+1 replicas vote
// that a step of 250 ms is over. Each step also takes one commit, so with a commit latency of L, a
// TTL or [Charter.MaxHold] lasts 1 + L/250ms times as long in real time.
//
// [Client.Certify] turns a hold into a certificate, which a resource checks offline with
// [Charter.Verify]. [Charter.Approve] and [Client.Amend] change the charter.
//
// The primitives have their usual types and errors. Operations on the holds of others (Revoke and
// Transfer), Compact and Reserve return [ErrDenied]. A member that exceeds a quota gets
// consensus.ErrOverloaded. Timestamps for display, such as a holder's Since, count cluster time from
// the Unix epoch, because no replica's wall clock is trusted.
//
// Nothing is promised with more than f faulty replicas. A replica that an amendment has removed
// counts toward f for any client or resource that still has the old charter.
//
// [Byzantine mode]: https://github.com/clatter-go/clatter/blob/main/docs/guides/byzantine.md
package bft
