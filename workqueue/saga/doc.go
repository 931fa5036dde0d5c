// Package saga runs a list of steps that cannot share a transaction, and undoes them in reverse
// order if one fails. A run's position and state are a replicated key and its progress is a durable
// task, so any node finishes what a crashed one began.
//
//	orders, err := saga.Open(n, "orders", saga.Config{},
//		saga.Step[Order]{Name: "reserve", Do: reserve, Undo: release},
//		saga.Step[Order]{Name: "charge", Do: charge, Undo: refund},
//		saga.Step[Order]{Name: "ship", Do: ship, Final: true},
//	)
//
// Every node that works on runs calls [Saga.Handle], and any node may call [Saga.Start]. An
// [Inspector] lists and repairs runs without knowing their steps or their Go type. A [Step] can wait
// for a time or a signal.
//
// # Guarantees
//
//   - Steps run at least once. After a crash only the interrupted call is repeated.
//   - After [Fail], exhausted attempts, a [Deadline] or [Saga.Abort], Undo runs in reverse order, beginning with
//     the step that failed: a call that timed out may have had an effect.
//   - A call sees the last committed state. Its changes are committed only if it returns nil.
//   - Once a Final step may have begun, Abort is refused and only that step's own Fail turns back.
//   - A run that can go neither forward nor back keeps retrying for [Config].RetryFor. Then it is
//     [Stuck] until an operator redrives, skips, undoes or discards it. Unfinished runs never expire.
//
// A participant can see a repeated Do, an Undo without a Do, and a Do after its Undo. [SQLOnce]
// settles all three. Sagas give no isolation: others see the effect of each step at once.
//
// # Changing a saga
//
// A run keeps the step names, their order, which of them have an Undo, and the Final step that it
// started with. A worker that lacks a step or an Undo which the run may still need, or that cannot
// decode its state, leaves the run to other workers and says so in [Run].Err. If none takes it within
// [Config].StuckAfter, the run is [Stuck]. State is encoded like the payload of a [workqueue.Queue],
// and a worker keeps the stored fields that its type does not have. If it lacks such a field and also
// a step that the run has passed, it first leaves the run to other workers for StuckAfter.
//
// A run that has not reached a removed step can still be aborted. A wait that is added to a step also
// applies to runs under way. If a wait is removed, skip its step in the runs that have it ahead.
//
// # Participants
//
// A reused run ID repeats the earlier outcome of [SQLOnce] and does no work. After a restore, SQLOnce
// stops a run that was undone meanwhile. If a step has no Undo and shares its table with no earlier step
// that has one, give it an Undo that only calls SQLOnce. An HTTP participant can pass Call.Key and the
// direction to once.Handler as its Idempotency-Key, which settles only repeats.
//
// # A full cluster
//
// A step that is refused at a limit of the cluster loses no attempt. In a full store Start is refused, and steps
// continue in the limit's headroom. If a backlog uses that up too, workers log a warning and continue as finished
// runs expire. That can take dozens of times Config.Retain if states grow by kilobytes; raise the limit to end it. A
// run that gets stuck meanwhile may show only as a dead task.
//
// Runs that wait keep their memory. So once accepted work has filled memory_bytes, workers hold back
// the runs that have yet to begin their first long wait: a Delay of an hour or more, or a signal
// without a Delay. That leaves room for signals and aborts. A run that is held back has no worker and keeps its
// deadline. It continues within 30 s of that wait's signal, an abort, or the return of room, and its Delay has not
// begun. A few such runs still advance as others finish.
//
// Runs can use up the room for signals if they grow after that wait, or by tens of kilobytes on many workers
// at once. So can a saga with too few runs to count as a backlog, if other work has filled the cluster. An
// [Inspector] has further room. A run that was saved beyond the headroom keeps its worker through short
// waits, for up to an hour. A call is repeated if its worker stops while the result cannot be saved.
package saga
