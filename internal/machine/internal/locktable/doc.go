// Package locktable keeps the replicated locks, elections and semaphores: who holds each name, who
// waits for it, and which tokens it has given.
//
// The state machine owns one [Table]. It passes commands to it, reports what happens to sessions, and
// calls [Table.Due] when [Table.Next] has come. The table sees the rest of the machine only through
// [Env], [table.Step] and the [Requester] that is part of each session.
//
// Start reading with table.go, and then line.go:
//
//	table, line, names            the commands, the queue of each name, and which names are remembered
//	revoke, delay                 timers, and the ways in which a hold ends without its owner
//	waitgraph                     deadlock detection
//	sessions, cleanup             what a session has, and its removal when the session has ended
//	inherit, handover, abandon    the passing of a session's holds to its next process
//	room, memory, reserve         limits, and the keys that holds have reserved
//	info, lists, usage, scores    queries and statistics; info also has the snapshot format
//	backup, restore, check        what a backup keeps, and the invariants
//
// The rules and invariants of package machine apply here too: every change of behavior depends on the
// cluster version, and a record's write barrier is called before the record changes. The scripts that
// test these rules are in that package.
package locktable
