// Package durable submits, claims and finishes the tasks of the replicated task table.
//
// A node tells the table how many tasks it wants, and receives claims under a session that it renews.
// Queues with the same lease share that session. An outcome that is reported under an outdated claim
// changes nothing (invariant T1 of docs/design/protocol.md). The tasks of a lost node run before all others,
// and a node gets no more of them once it has been silent for 3 s, or 0.3 of a shorter lease.
//
// # Shared commands
//
// A node with several queues sends their submits, and the outcomes of each session, as batches (see combiner). Each
// queue keeps its own outbox and limits, and gets its own result. Whatever needs more than one commit, such as a
// retry, is sent alone.
//
// While calls of Reserve wait or run, their queue instead pipelines its outcomes and its requests for tasks, and
// sends both in one command where it can (see exchange.go).
//
// # Submits under overload
//
// A queue's outbox is a flow.Gate: while callers give up in flight, it sends the newest submissions first,
// so concurrent submits have no order. Otherwise their fair keys take turns (see turns).
// If a flight is refused as a whole, its submissions are sent again
// to be judged separately. A full queue's refusal also answers the submissions that were waiting by then
// (see fullness). A submit with a OnceKey is a command of its own.
//
// # Stealing
//
// A node claims as many tasks as its workers run in 50 ms, and more under scheduling delay (see
// [executor.Executor.Backlog]). If those wait behind a long task, an idle node asks for them and gets
// half. Tasks that still wait after 250 ms go back to the table. A task
// that asks for labels, or has just lost a worker, is never stolen.
//
// Tasks with a mean duration up to 10 ms are lent (rule 5 of docs/design/protocol.md): the claims stay with
// the lender, and the thief runs them under a lease that it renews there. Only the first loan in 0.4
// leases waits for a commit. Longer tasks are transferred: one commit gives the thief its own claims.
//
// A lender that leaves waits for its thieves as for its own handlers. A restart does not end a loan.
// What a thief has borrowed is free when the loan expires. The claims of a lender that has crashed or
// lost its session are free 1.1 leases after its last loan, not counting time without a quorum. If
// a task's first lost worker is a thief, that loss is not counted.
// For loans, a lease counts as 15 s at most.
//
// The lender records a loan in the log first, so that the cluster does not free those claims early when
// the lender closes or restarts.
package durable
