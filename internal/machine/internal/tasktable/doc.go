// Package tasktable keeps the replicated queues, tasks and schedules, and assigns tasks to workers.
//
// The state machine owns one [Table]. It passes commands to [Table.Execute] and reports what happens
// to sessions, and it calls [Table.Settle] after each command and [Table.Due] when [Table.Next] has
// come. The table sees the rest of the machine only through [Env] and [table.Step].
//
// Start reading with the types in table.go, and then assign.go. The rules of package machine apply
// here too: every change of behavior depends on the cluster version, and a record's write barrier is
// called before the record changes. The scripts that test these rules are in that package.
package tasktable

// second is one second in ns.
const second = 1_000_000_000
