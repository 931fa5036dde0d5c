// Package tasktable keeps the replicated queues and tasks, and assigns tasks to workers.
//
// The state machine owns one [Table]. It passes commands to [Table.Execute] and reports what happens
// to sessions, and it calls [Table.Settle] after each command and [Table.Due] when [Table.Next] has
// come. The table sees the rest of the machine only through [Env] and [table.Step].
//
// Start reading with the types in table.go, and then assign.go, which starts the tasks that package scheduler
// chooses. The rules of package machine apply here too: every change of behavior depends on the cluster version,
// and a record's write barrier is called before the record changes. The scripts that test these rules are in that package.
//
// A task that waits may be packed, so the table refers to tasks by [taskstore.Ref]; see access.go.
//
// The tasks of a lost worker run again at once. Each loss in a row is charged to a task, except a first
// one that it shared with others. After two charged losses it is a suspect, and a session starts one
// suspect at a time, so that the next loss identifies the task (probation.go). From the third on, a loss
// that identifies it makes it dead, unless a worker returns (losses.go, protocol 26). Below version 5, a
// task is a suspect from its second loss until an attempt ends, and the third charged loss always kills it.
//
// From version 2 on, a schedule accepts a tick only from a node that has seen its latest registration.
// Its last tick moves back only when it is more than 5 minutes ahead of the leader's wall clock
// (protocol 27).
package tasktable

// second is one second in ns.
const second = 1_000_000_000
