// Package version lists the cluster versions.
//
// The cluster version is one number in the replicated state. It selects the rules of the state
// machine and the formats of log entries, snapshots and backups. A build can run every version
// from [First] to [Newest], and Newest is called its build level. The rules and readers of a
// released version are never changed or removed.
//
// docs/upgrading.md has the upgrade steps and the features of each version. The lists below add the
// differences that neither it nor the documentation of a call mentions.
//
// # At version 1
//
//   - Task times and stored results use the cluster clock, and a backup resumes them where they stood.
//   - Changes to other keys can end a watch or Election.Observe with ErrCompacted.
//   - An undecodable durable task is offered to all workers again after up to 30 s.
//   - Tasks lose their trace context. So do volatile tasks while a starting node has not heard the version.
//   - Each worker, and each submitter that sets one of a queue's cluster-wide settings, replaces all of
//     them when it starts.
//   - Entries and snapshots do not begin with the version, and snapshot sections have no tags.
//   - The upgrade to version 2 pauses the cluster while it visits the finished tasks of each queue that
//     has dead tasks.
//
// # Below version 3
//
//   - lock.Retain retains nothing, and acts as lock.AsyncUnlock.
//   - Limits have no headroom, so saga steps cannot continue in a full store. memory_bytes refuses tasks
//     and data at 75%, locks at 78% and sessions at 81%.
//   - Deleting a name does not void OnceKey results that were stored before version 3.
//   - A full cluster may refuse Downgrade, a shorter Announce, a reserved Put, and a resumed session's locks.
//   - A semaphore accepts only its first and its current number of permits.
//   - Repeating a limiter's OnceKey with another Limit returns ErrKeyTaken, even if the repeat follows the upgrade.
//   - Any scan of several pages waits for a large cleanup of keys.
//   - Expired tasks are ordinary dead tasks. A task that died before version 3 has lost its start time,
//     and a predecessor that was forgotten by then counts as failed.
//   - All priorities and hard affinities share one round of fair keys.
//   - A process that returns from a partition or restore does not keep its place in the order that
//     decides a queue's settings.
//   - Backups lack the buckets of limiters, and a queue's pause in a backup always applies.
//   - The command line cannot run or cancel several tasks at once, or change tasks by --key, --group
//     or --expired.
//
// # Below version 4
//
//   - A guarded write that was in flight during a restore may be applied after it.
//   - A backup brings no lock delays. A new cluster that restores its store waits as a whole for leases
//     and delays of up to 70 s, and frees other locks early.
//   - Each restore of a backup puts tokens and IDs up to an hour ahead of the clock, so a cluster that starts
//     from the clock alone soon afterwards issues lower ones.
//   - RevokeUnsafe does not end a lock delay that is already running.
//   - Transactions on a contended key do not take turns, so the node nearest to the leader can starve
//     the others.
//   - Redrive may run a debounced payload that a later submit has superseded. That still applies to tasks
//     that were superseded before version 4.
//   - A member that waits for a successor of its own group is accepted, and both wait until one is cancelled.
//   - A large CancelAll or Purge may start some of its tasks, or leave them dead.
//   - Lowering a queue's rate may release a burst, and Filter.Key ignores the unique keys of dead tasks.
//   - A durable task may wait for its batch beyond its deadline.
//   - A key that Resize takes to another shard may get a lower token than it had.
//   - At version 3, a restore that a node of the third release sends may be refused if the backup has
//     a schedule. Send it from a newer node.
//
// # Nodes of build level 1
//
//   - They answer and relay the failure detector's pings, but rely on memberlist alone, and list a failed
//     member for only about 30 s.
//   - They do not report lag, disks or readiness to the command line. While one answers, more than 100
//     queues cannot be listed, and tasks do not say why they wait.
//   - Such a leader hands a vote only to a standby, and never shrinks the voter set. Under it, Ready waits
//     only until the node has caught up and its own vote is restored.
//   - Their refusal does not say whether the secret, certificate or cluster name differs.
//   - When a finalized cluster refuses one, it reports "this program knows 1" or "which this version does
//     not know". Without a log of its own, it reports only that there is no quorum.
//
// # Nodes below build level 3
//
//   - Their TryLock in another site fails on an idle retained lock, but recalls it for the next attempt.
//   - Their workers decode a payload from the command line as a kv.Map does: they ignore json tags and
//     unknown keys.
//   - Such a leader limits no node's writes.
//   - One that was away while it was made a standby needs an upgrade to become one. It keeps its directory.
//
// # Byzantine mode under rules 1
//
// For a commit latency L, durations always last 1 + L / 250 ms times as long. Members do not take turns
// at a name under max-hold.
package version
