// # Memory
//
// [LimitMemoryBytes] covers all tables together, and the other limits still apply. Its usage is an
// estimate from counts and sizes, so that all replicas agree on it. The heap of a table is typically
// 0.7 to 0.95 of the estimate, and less for locks and sessions. A voter or standby logs a warning if
// its GOMEMLIMIT is unset or lower than docs/limits.md advises.
//
// New records are refused when all stored records, including dead tasks, reach these shares of the
// limit. Accepted work is defined in the next section.
//
//	                                                 normally  from accepted work
//	tasks and schedules                              72%       77%
//	keys, counters and other names                   75%       77%
//	OnceKey results of calls that add nothing else   76%       77%
//	errors and checkpoints of running tasks          76%       76%
//	locks, fences and rate limiter keys              79%       80%
//	sessions and workers                             80%       81%
//
// There are these exceptions:
//
//   - Overwriting a key with a value that is no larger is never refused.
//   - OnceKey results are stored for deletes, and while they take less than 0.2% of the limit.
//   - A running task keeps its older checkpoint and 64 bytes of its error.
//   - Idle lock names are forgotten first, and about 400 holds are always possible.
//   - The first 1,000 sessions and workers are admitted, and so is each node's own session.
//
// The history for watches and the OnceKey results each drop their oldest records at 1/16 of the
// limit, and finished tasks at 1/8.
//
// # Headroom
//
// Calls that free a full cluster may exceed the hard limits. Accepted work is every call with a task
// handler's context, a worker's session, storing a once result, and a service instance's health
// changes and Drain. It gets 1/8 more, and at least 1,000 records or 8 MiB. Operators' commands, such
// as SetLimit, CloseSession, Restore, purging and deleting names, get at most twice that. Memory
// includes its headroom. [LimitWorkers], [LimitSchedules], [LimitBackupBytes], a queue's MaxReady and
// calls from another site have none.
//
// The limits on unacknowledged results are multiplied instead: by 2 for accepted work, by 3 for
// claiming, finishing and cancelling tasks and for deleting keys, and by 4 for operators. An idle
// session acknowledges its results within two renewals, unless they take less than 4 KiB. Below that,
// the results of other sessions never block its deletes or operator commands.
//
// A node's own session, which the command line uses too, opens up to 5/4 of [LimitSessions] or of its
// default, whichever is higher. A running once function reserves one key and 4 KiB. Its result is
// always stored, and can take the usage above [LimitKeyBytes]. [LimitWorkers] also limits, separately,
// the nodes that have declared their settings for a queue.
//
// At [LimitFinishedBytes] and [LimitDeadBytes], the queue with the largest share loses its oldest
// tasks. Among dead tasks, the expired ones go first. A name that [LimitIdleNames] has dropped
// continues above every forgotten token.
//
// # Large cleanups
//
// One log entry cleans up about [LimitCleanupBatch] records of each kind, and the leader adds entries
// until all are done. The minimum is 10. A higher value is faster and delays other calls more.
//
//   - Keys whose session or TTL has ended are invisible at once. A scan or new watch that could meet
//     one waits, and a stale scan needs a quorum for that. Watchers get each deletion later, in order.
//   - The holds of an ended session guard nothing, its waits are never granted, and a new request
//     finds its names free. Waiters are granted later, the longest queues first, and a lock delay
//     starts then. The Fence.Run calls that wait behind the session's also begin later.
//   - Suspending or resuming a session shuts the old process out at once. Its waits leave their queues
//     later. A lock gets its next token later too, or as soon as the new process asks for it.
//   - When a node restarts, a session that the new process resumes is handed over at once. The others
//     end later, or are suspended if they can be resumed.
//   - The results of an ended worker are refused at once, and its tasks become ready later.
//   - No task starts after its deadline, and an ended unique window makes no duplicate.
//   - The successors of a task become ready or dead later, and Redrive waits for that.
//   - Records beyond a retention or a lowered soft limit are dropped later.
//
// Some steps take one entry, and pause the cluster in proportion to their size. Revoke visits every
// reader of its lock, a node's restart sorts its sessions, and the end of a session sorts its
// Fence.Run calls.
//
// # Snapshots
//
// A snapshot is due after 10,000 entries or 64 MiB of log, and waits until snapshots take at most 1%
// of the time. It does not wait once the log since the last one has reached 256 MiB and half that
// snapshot's size, or has taken longer to apply than one second and than that snapshot took. The leader
// keeps up to 256 MiB of log for a follower that lags, or 16 MiB without a Dir. Beyond that it sends a
// snapshot. Other replicas keep as much log as their snapshot is large, up to the same limit. All keep
// at least 32 MiB, or 4 MiB without a Dir.
//
// A snapshot is also taken when the state has stayed smaller for 20 seconds or 5,000 entries: by an
// eighth and 16 MiB since the last snapshot, or by half and 32 MiB since its peak after that. Without a
// Dir, these sizes are 2 MiB and 4 MiB.
//
// A snapshot or backup is the exact state at one log index. It starts with a pause that grows with the
// number of queues, schedules, limiters and sessions, but not with their contents. After that, other
// calls wait for a few hundred records at a time. A lock with its holders and waiters is one record,
// as is a session with its unacknowledged results. The extra memory is the old version of each record
// or page of 64 keys that changes meanwhile, and 16 bytes for each counter, fence, rate limiter key and
// task key.
//
// # Flow control
//
// Writes beyond these amounts wait in order:
//
//   - A node has in flight what the cluster applies in 1 to 3 s, or longer at WAN pace: from 128 KiB to
//     16 MiB, and at least two commands. Tasks count apart from other writes. A call whose context ends
//     while it waits here has done nothing. The node logs "writes are held back" once a minute while a
//     call has waited for 2 s.
//   - The leader's log admits what is applied in 160 to 480 ms at LAN pace, half as long at Fast and
//     five times as long at WAN: from 128 KiB to 8 MiB, and at least one command. Tasks and other writes
//     take turns.
//   - Another site is sent what it answers in 1 to 3 s, and at least one command. In such calls, only
//     renewals overtake large answers and watch events.
//
// # Size of error messages
//
// Errors escape control characters in user-supplied text and truncate it to 4 KiB. A key or name over
// 256 bytes appears as its first 64 bytes and its length. Struct fields keep the exact text.
package node
