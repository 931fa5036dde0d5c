// Package scheduler decides which ready task of a queue goes to which worker.
//
// A [Scheduler] owns the ready tasks, the turns of their fair keys and the workers that wait. Its user reports three
// kinds of event, and asks [Scheduler.Next] for a pair:
//
//	a task becomes ready, starts or ends    Move
//	a worker waits, changes or leaves       Wait, Describe, Withdraw
//	a fair key opens or closes              SetClosed
//
// The scheduler calls nothing of its user, and knows no time. Pauses, rates, concurrencies and deadlines belong to
// package tasktable, which closes a key or does not ask.
//
// Next chooses a task among those that some waiting worker may run:
//
//  1. The highest priority goes first, unless a lower one was skipped 32 times (aging.go).
//  2. Tasks that have lost a worker go before the others ([Rank]).
//  3. Fair keys take turns, and the tasks without a key count as one more key (turns.go).
//  4. The lowest rank goes first, and then the task that has been ready the longest. Between tasks with different
//     constraints (see [Line]), it is the one that was submitted first.
//
// Workers take turns too, those without a task first (workers.go).
//
// The rules of package machine apply here: every change of behavior depends on the cluster version, and a record's
// write barrier is called before the record changes. The scripts in testdata show each rule.
package scheduler
