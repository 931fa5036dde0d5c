// Package machine is the replicated state machine: it decides who holds which lock,
// who leads, what a key holds and who works on which task.
//
// [Machine.Apply] carries out the commands of one committed raft entry, in order,
// and answers with results and events; package consensus acts on them. Every
// command names its session and a sequence, so that whatever copies of it the
// network makes, one is carried out (thesis of D. Ongaro, section 6.3).
//
// # Time
//
// Time is the cluster clock: the leader stamps it into entries, it never goes back, and
// it stands while nobody leads. What falls due (lock delays, key lifetimes, delayed
// tasks) is done by the next entry before its own commands, each at its own time and not
// at that of the entry: so the outcome does not depend on when entries happen to come.
// From version 2 on, what is too much for one entry is left to the next ones; see backlog.go.
//
// Sessions are the exception. They end by committed Expire commands only, because their
// owners may have renewed them in an entry that is still on its way.
//
// The delays, deadlines and retention of tasks are in real time (see table.RealClock), which also counts
// the time without a leader and takes that from the leaders' wall clocks. No lease depends on it.
//
// # Reading it
//
// This package follows an entry from the log to the snapshot, in four steps:
//
//  1. The entry. [Machine.Apply] in machine.go advances the clocks (realtime.go), does what has fallen
//     due within a budget (backlog.go), carries out the commands, and adds the outcome to the hash.
//  2. Its session. Each command names a session (sessions*.go), whose window (window.go) recognizes a
//     copy of it. When a session ends, each table removes what the session had.
//  3. The dispatch. dispatch.go admits the command under the limits (bounds*.go, memory*.go) and passes
//     it to the table that it concerns. Queries take the same way.
//  4. The snapshot. Each replicated table codes its own sections (sections.go, snapshot.go). A backup
//     is a snapshot without sessions (backup.go, restore.go), and upgrade.go raises the cluster version.
//
// The tables are packages under internal. None of them imports this package or another table, except that
// tasktable contains crontable. One that needs sessions declares a small interface for them, which
// adapters.go implements:
//
//	locktable     locks, elections and semaphores
//	fencetable    fences and the runs at them; waits.go has the requests that they share with locks
//	tasktable     queues and tasks
//	scheduler     which ready task goes to which worker
//	crontable     schedules
//	fairkeys      the counts, limits and pauses of the fair keys of tasks
//	queuesettings defaults and overrides of queues
//	taskstore     tasks by ID, with their lists and alarms; packs those that wait
//	uniquekeys    the unique keys of tasks, and their windows
//	payloadtext   the search in payloads
//	limittable    rate limiters
//	oncetable     the results of calls that carry a once key
//	turntable     the order of transactions that contend for keys
//	keytable      the sorted records of keys
//	changeindex   the names that changed in events that the history has dropped
//
// The rules of keys are here (keys*.go), because one transaction spans sessions, locks, keys and tasks.
// So are three small parts: counters, the history of events for watchers, and the seats of the raft group.
//
// Commands, queries and their answers are defined in package command, and package table has what
// all parts share. The scripts in testdata show what each command does, and are the place to try a
// new rule first.
//
// Every change to what Apply does or answers must depend on the cluster version in the state (see
// package version), because replicas of different builds apply the same log.
//
// Whoever adds a command gives it an Op that was never used, a message and a line in the table ops
// of package command, a case in Machine.execute or the task table's Execute, and a verb for the
// scripts. State that it adds must be in the Fields of its part, or a replica that starts from a
// snapshot has another state than one that applied the log; the tests restore a twin after every
// entry of every script and compare. Before it changes a record of a large table, a command calls
// the table's write barrier (see [table.Barrier]); the tests apply every entry under a [codec.View]
// to find a missed one.
//
// # Invariants
//
// [Machine.Check] verifies them, and every test calls it after every entry.
//
//   - L1: a lock has at most one holder; between entries no first waiter is grantable.
//   - L2: tokens of one name are consecutive while its record lives, never reused,
//     never smaller than before: a forgotten name continues above all forgotten ones.
//   - L3: only an open session holds, waits, leads or claims. What an ended one has left for
//     later cleanup counts for nothing.
//   - L4: a command is applied at most once per (session, sequence).
//   - V1: a name has one vote at most, some seat votes, and an id that lost its seat
//     never gets one again.
//   - R1: equal applied index, equal [Machine.Hash], on every replica.
//   - A fence admits no token below one that it has seen, and tokens of two holders never
//     run at it at once. A deleted fence may be evicted, and is then a new one.
//   - P9: what is leased of a limit counts as taken until the lease is over.
//   - T1: a task has one current claim. T2: an unfinished task is in exactly one place.
//
// # Concurrency
//
// None: no goroutine, channel, lock, clock, randomness or map order gets in. A
// Machine is not safe for concurrent use; queries and the slices of a [codec.View] may run beside
// each other but not beside Apply.
//
// # Failure
//
// A command that makes no sense is answered Invalid. After an error of Apply the replica must stop:
// either the log is broken, or a bug has caused a panic, which is returned as a [PanicError].
package machine
