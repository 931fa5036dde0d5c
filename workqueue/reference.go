// Package workqueue follows these rules in less common cases.
//
// # Failed and hung attempts
//
// A node logs one failed attempt of each queue every 10 s, with the number of others.
//
// If a handler returns [consensus.ErrOverloaded], or [ErrFull] from a hard limit of the cluster, its
// task is retried within 1 to 30 s, depending on its age. That attempt counts only with AtMostOnce
// or a MaxAttempts of 1.
//
// A new checkpoint resets a task's count of lost workers, and a crash of many nodes counts once.
// Right after such a crash, a task may be assigned to a worker that died in it, and then starts with
// Attempt 2.
//
// A handler is hung if it has not returned one Lease after a timeout, a cancellation or a lost claim
// ended its context. An extra worker takes its place until it returns. A Handle call gets up to 2,048
// of them, or more if it has over 341 workers. After a timeout, a durable attempt fails, and counts
// towards MaxAttempts like any other. While 1,024 handlers of a queue hang on a node, that node
// postpones the tasks that have three of them. A volatile task stays with its handler. The tasks
// of a hung batch are retried one by one on that node.
//
// A limit of 1 also holds for a hung handler. With a Workers.N of 1 it gets no extra worker, and under
// a Concurrency of 1 its attempt does not fail, so it keeps its claim. Other tasks
// then wait until it returns, its node stops or loses its lease, or the concurrency limit is raised.
//
// # Dead tasks
//
// A [Deadline] also applies after a failed attempt, a snooze or a lost worker. A task that misses it
// has the error "deadline". Stats.Dead includes such tasks, but they never displace other dead tasks.
//
// A dead task keeps its payload. From cluster version 4 on, [Queue.Redrive] leaves it dead if a later
// submit with [Debounce] has superseded that payload.
//
// # Groups
//
//   - A member has also ended if it expires, is cancelled or purged, or its queue is deleted. If it was
//     running, the group waits until its handler has returned.
//   - Cancelling the final task leaves the members alone. Purging it, as with all waiting tasks of its
//     queue, removes the group, and the members continue.
//   - A redriven member is pending again, but a group that has ended does not run its final task again.
//   - Redriving a final task that died while its group was open reopens the group.
//   - To select members, use Filter.Group on each queue that has some.
//   - To nest groups, pass [InGroup] to [Queue.OpenGroup].
//
// # Fairness
//
// Each priority and each hard [Affinity] has its own round of [FairKey] values, so a start in one costs a
// key no turn in another. A task that has lost its worker goes out of turn. ConcurrencyPerKey does not
// limit tasks without a key, and a key at its limit delays no other. All keys share MaxReady.
//
// # Work stealing
//
// A node shares volatile tasks only after it has joined a cluster. It asks to be told of waiting durable
// tasks for each queue that gives it 100 tasks in 10 s, and for 64 others. For further queues it relies
// on gossip, and on the busy node handing tasks back after 250 ms. A node whose goroutines wait 200 ms
// or more for a processor steals no durable tasks.
//
// # Schedules
//
//   - While the nodes with the latest arguments of [Queue.Cron] are cut off, older arguments apply. The
//     latest return a few seconds after one of their nodes reconnects.
//   - If only the payload functions differ, the node that registered last goes first, and the others
//     stand in for it.
//   - A [Schedule] of your own type counts as changed when its String or a sample of its ticks changes.
//   - If the last tick is more than 5 minutes ahead of both the leader's and the node's clock, the
//     schedule continues from the present, and ticks that ran early can run again.
//   - A node that runs schedules makes one read every 2 s, however many it has, to notice pauses and
//     manual runs. [Queue.RunCron] returns [ErrNoRunner] if no node responds within 7 s.
//
// # Names and IDs
//
// A task ID works only in its own queue, except in [After]. A durable queue is created by its first
// Submit, Handle, Reserve, Cron or Override. On any other name, Pause, Resume, Redrive and Purge log a
// warning and create nothing. A node keeps its handle of a deleted queue in memory until it closes.
package workqueue
