// Package workqueue runs typed tasks on the nodes of a cluster.
//
// Open the same queue on every node. Any node may submit tasks, and every node that calls Handle runs them:
//
//	emails, err := workqueue.Open[Email](n, "emails", workqueue.Config{MaxAttempts: 10}) // n is a *node.Node
//	if err != nil {
//		return err
//	}
//	if _, err := emails.Submit(ctx, Email{To: "ada@example.com"}); err != nil {
//		return err
//	}
//	// Handle blocks until ctx ends or the node closes.
//	return emails.Handle(ctx, func(ctx context.Context, t *workqueue.Task[Email]) error {
//		return send(ctx, t.Payload) // an error or a panic is retried with backoff
//	}, workqueue.Workers{N: 8})
//
// Use one queue for each kind of task. A queue keeps its tasks until some node handles it and can
// decode them, so different versions of a program can share it.
//
//   - [Queue.Submit], [Queue.SubmitSlice] and [Queue.SubmitAll] take options such as [Delay], [Priority], [OrderKey], [Unique], [After] and [InTx].
//   - [Queue.Wait] returns the result of a task, and [Queue.Cancel] stops it.
//   - A [Handler] can return [Snooze], [RetryAfter], [Dead] or [Discard] to choose what happens next.
//   - A [Pool] shares workers between queues, by weight and priority.
//   - [Queue.Reserve] gives one task to a loop of your own.
//   - [Queue.Cron] submits tasks on a schedule, and [Queue.PutCron] stores one that the cluster ticks by itself.
//   - [Queue.HandleBatch] gives a handler many tasks at once, and [Queue.OpenGroup] runs a task after a set of others.
//   - [Queue.Ends] follows the outcome of every task.
//
// A [Queue] is safe for concurrent use, and a [Task] belongs to its handler. Handlers run on the
// goroutines of their Handle call. Package [queuetype] documents the fields of [Result], [Stats] and
// the other data types.
//
// # Durable and volatile queues
//
// A [Durable] queue, the default, stores its tasks in the replicated state. A [Volatile] queue keeps
// them in the memory of the node that submitted them, and uses no consensus. In both, idle nodes
// steal unstarted tasks from busy ones.
//
//	                        Durable                               Volatile
//	Submit returns          when a majority has the task on disk  at once
//	the submitter dies      nothing is lost                       its tasks are lost
//	the worker dies         the task runs again within            the task runs again when gossip
//	                        1.1 Lease and a second                reports the failure or a restart
//	the worker is cut off   its ctx ends before the next attempt  two attempts can overlap
//	the quorum is lost      calls wait; handlers continue until   no effect
//	                        their lease ends
//
// # Retries
//
// A task runs at least once, so handlers must be idempotent. The exception is a volatile queue with
// [Config].AtMostOnce. A handler of a durable queue that writes to another system can pass [Task].Claim
// as a fencing token: if that system refuses a lower claim than it has seen, an outdated attempt changes nothing.
//
// A task is dead after [Config].MaxAttempts failures. Lost workers are counted separately: a task that
// crashes its workers is usually dead after three to seven of them, and a worker that was only cut off
// stops counting when it returns. [Snooze] and a node that leaves cost no attempt.
//
// A stolen durable task may depend on the node that it was taken from. If the two nodes lose contact for
// about 0.6 Lease, or for 1.8 s just after the steal, the handler's ctx ends and the task runs again as
// after a lost worker.
//
// An error that wraps [consensus.ErrNoQuorum] costs an attempt like any other, because a call also returns
// it when its ctx is merely too short. An outage costs a durable task at most one attempt, but a volatile
// task can use up all of its attempts. Return [Snooze] for that error to prevent this.
//
// A handler is hung if it has not returned one Lease after a timeout, a cancellation or a lost claim
// ended its context. An extra worker then takes its place, unless a limit of 1 or a strict pool forbids that; see [Workers].N.
// Its task keeps an [OrderKey], and its place under a [Config].Concurrency or ConcurrencyPerKey of 1.
//
// # Managing a queue
//
//   - [Queue.Stats] counts tasks, and [Queue.List] finds them with a [Filter], which can search errors and payloads.
//   - [Queue.Info] gives a task's times, failures and progress, and says why it waits.
//   - [Queue.RunNow] and [Queue.RunAllNow] start delayed or retrying tasks.
//   - [Queue.Cancel] and [Queue.CancelAll] stop tasks, including running ones.
//   - [Queue.Redrive] runs dead tasks again, and [Queue.Purge] deletes tasks.
//   - [Queue.Pause] stops handing out tasks, until [Queue.Resume].
//   - [Queue.Crons], [Queue.CronRuns], [Queue.RunCron], [Queue.PauseCron] and [Queue.ResumeCron] manage schedules.
//   - [Queue.Progress] feeds a progress bar, which package progress draws.
//   - [Queue.Delete] removes a queue without workers, and node.Admin.Queues lists the durable ones.
//
// # Limits
//
// A payload has at most 1 MiB, and a result or checkpoint 64 KiB. Submit returns [ErrFull], which names
// the limit, beyond [Config].MaxReady tasks, 1 GiB of payloads in one queue, or a limit of the cluster.
// Cancel and the end of an attempt are never refused. The manual lists [all limits].
//
// # Further reading
//
// [Queues and schedules] is the guide to this package. [Queues in detail] has the exact rules for lost
// workers, hung handlers, pools, dead tasks, groups, work stealing and schedules.
//
// [all limits]: https://github.com/clatter-go/clatter/blob/main/docs/reference/limits.md
// [Queues and schedules]: https://github.com/clatter-go/clatter/blob/main/docs/guides/queues.md
// [Queues in detail]: https://github.com/clatter-go/clatter/blob/main/docs/reference/queues.md
package workqueue
