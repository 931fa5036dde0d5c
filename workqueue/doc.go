// Package workqueue spreads tasks over the nodes of a cluster.
//
// Applications start with [Open] and [Queue]. [Engine], [NewEngine], [EngineConfig], [Ledger],
// [Claimer], [Peers] and [Peer] are wiring for package node; the other names are for applications.
//
// A queue is durable or volatile. A durable queue's tasks are in the ledger, a part
// of the replicated state: Submit returns when a majority of the voters has the task
// on disk, the ledger gives tasks to the nodes that want some, and a node's claims
// live on a session that it renews; idle nodes steal what another has claimed and not started.
// A volatile queue's tasks stay with the node where they were submitted; nodes that run out of
// work steal from it, and it runs again what a dead thief had. Nothing of a volatile queue passes
// through consensus.
//
// On a node both kinds feed the same executor: an inbox, from which workers take brief tasks
// by the dozen, and for those a lock-free work-stealing ring per worker.
//
// # Guarantees
//
// A task of a durable queue is never lost once Submit has returned, and runs at least once. It
// runs again after an error, up to [Config].MaxAttempts, and after the loss of its node, which
// is counted apart: a task that has lost three nodes in a row is dead, because it may be what kills
// them. A first loss that it shared with other tasks, or that befell its thief, is not counted.
// [Snooze] and a node that leaves cost nothing.
//
// A task of a volatile queue runs at least once while the node lives that it was submitted on,
// or, with [Config].AtMostOnce, at most once: it is dead if its worker was lost.
//
// Nobody can promise that a task runs exactly once. A handler that writes somewhere else gives
// Task.Claim along, and the store refuses a smaller one than it has seen: then an attempt that
// was cut off, or stood still, changes nothing beside its successor.
//
// # Who does what
//
// Submit, SubmitAll and their options say what a task needs: a time, a priority, an order, other
// tasks, a node with certain labels, attempts and time, a transaction of the store. [Queue.Handle]
// runs tasks as they come; [Queue.Reserve] is for programs with a loop of their own. [Queue.Cron]
// submits by a schedule. Pause, List, Info, RunNow, Redrive, Purge, Stats and Progress are for who looks after a
// queue. A panic in a handler, or one that ends its goroutine, fails its task and harms nobody else.
//
// Nodes of different versions work side by side: a queue that nobody handles yet waits, and a
// payload that a node cannot decode waits, without using an attempt, for one that can. Each kind
// of task has a queue of its own, with its own type, handlers and bounds: there is nothing to route.
//
// # Where things are
//
//	the public face   queue.go, task.go, options.go, config.go; control.go for who looks after it
//	one task          inspect.go shows it, waiting.go says why it waits
//	mixed versions    settings.go declares the settings, decode.go and declined.go handle payloads that cannot be decoded
//	a node's work     engine.go has the queues, executor.go the jobs of one, worker.go finds them, pool.go runs them, stint.go times them
//	durable tasks     durable.go submits, lease.go and hand.go have the claims, want.go asks for more, ack.go reports
//	volatile tasks    volatile.go, shard.go and expire.go at their origin, lane.go what it gave to others
//	stealing          thief.go chooses whom to ask, by hints.go and lifeline.go
//	  volatile        steal.go asks, report.go tells how it ended
//	  durable         lend.go gives, loan.go is what was lent and debt.go what was borrowed
//	schedules         cron.go, schedule.go
//
// # Invariants
//
// T1: a task has one current claim; what is reported under another claim, or for
// another attempt, changes nothing. T2: every task that is not finished is in
// exactly one place; in a volatile queue that holds up to false verdicts of death,
// and the first report of the current attempt counts. The same attempt is started
// twice only after Snooze or a leave, which do not count as attempts.
//
// # How durable tasks are stolen
//
// A node claims what its workers run in 50 ms, and may find that waiting behind a long task while another
// node has a free worker. That one asks it, and gets half. Brief tasks, of a mean up to 10 ms, are lent:
// the claims stay the lender's, the thief runs them under a lease that it pulls from there, and no commit
// lies between the ask and their start but for the first loan in 0.4 [Config].Lease. Others are
// transferred: one commit gives them claims of the thief's own. What asks for labels, or has just lost a
// node, is never stolen. What waits for 250 ms goes back to the ledger.
//
// A borrowed task depends on two nodes. When the thief does not hear from the lender for about 0.6 Lease, or
// for 1.8 s at the beginning of a loan, its ctx ends, before anybody else can start it, and it runs again as
// after the loss of its node. A lender that leaves waits for its thieves as for its own handlers. Loans hear
// of no restart: what a thief had borrowed is free when its loan has run out, and all claims of a lender that
// has crashed or lost its session 1.1 Lease after its last loan, not counting time without a quorum. In all
// of this a Lease counts as 15 s at most. [Steal].Off keeps a node from stealing, and not from being asked.
//
// # Limits
//
// The cluster holds at most 10 000 durable queues, until they are deleted, and as many schedules. A
// queue has [Config].MaxReady tasks that are not started, and 1 GiB of payloads and checkpoints;
// all queues together have 4 GiB of them (256 bytes are added for each task), 2 000 000 unique
// keys that are taken, and 1 000 000 nodes at queues, a node counted at each. One more is
// [ErrFull], which says the bound, and nothing was submitted. Cancel and the end of an attempt
// are never refused; see [Task.Checkpoint] for what they may leave out. Of a volatile queue a node
// takes MaxReady unfinished tasks, and 1 GiB of their payloads.
//
// Tasks that are submitted as fast as the cluster takes them keep its processors busy, and
// whatever else needs those waits. Locks and writes go first: while there are any, tasks get a fifth
// less through, and a lock is taken and freed within 25 ms at p99, idle 3 ms, where three nodes
// share two processors (go test ./node -run xxx -bench LockBesideTasks).
//
// # Concurrency
//
// All methods of Queue and Engine may be called from any number of goroutines. A
// Task belongs to its handler. Handlers run on the N goroutines of their Handle
// call; none is made for a task.
//
// # Failure
//
//	                          durable                          volatile
//	its submitter's node dies nothing is lost                  its tasks go with it
//	its worker's node dies    it runs again when the lease     it runs again when membership says so,
//	                          has passed                       or sees the node with a new boot
//	its worker's node is cut  its ctx ends before anybody      it may run beside the next attempt
//	off                       else can be given the task
//	the quorum is lost        Submit, Wait, Cancel and Stats   nothing happens
//	                          wait; handlers go on until the
//	                          lease has passed
//
// The tasks of a durable queue that a lost node had are free at most 1.1 [Config].Lease and a
// second after its death, also if it led the cluster and an election takes no longer. They go before
// all others. When the next node is lost with them, too, they go one at a time to each node, beside its
// other tasks: one of them may be what kills. A node is given no more of them once it has been silent for
// 3 s, or 0.3 of a shorter Lease.
//
// A handler's error that Is [consensus.ErrNoQuorum] costs an attempt as any other does: calls say so
// whenever their ctx ended before they had done anything, also beside a healthy quorum, and a task whose
// time never suffices must not run for ever. A durable task pays for a loss of quorum with one attempt
// at most, since only the ledger gives it the next one. A volatile task may use up all of its own:
// return [Snooze] for such an error, and it costs none.
//
// A schedule submits what it missed when there is a quorum again, as its [CatchUp] says.
package workqueue
