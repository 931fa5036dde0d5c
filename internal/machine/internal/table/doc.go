// Package table provides what all tables of the state machine share: the [Step] in which a command
// is applied, with its clocks, events and work [Budget]; the [Shared] counters; an indexed [Heap]
// and an intrusive [List]; and the write [Barrier] that lets a snapshot be encoded while the state
// changes.
//
// Everything here is deterministic, and none of it is safe for concurrent use.
//
// # The backlog
//
// From version 2 on, the budget limits the records that one entry cleans up (protocol 37). The rest is
// a backlog, which snapshots include. While there is one, the leader keeps one tick in flight. Other
// entries do little of it, so a command waits for one batch at most.
//
// An expired key or unique window, or a hold of an ended session, has no effect while it is in the
// backlog: a command that names it removes it first, and a query treats it as gone or waits. A hold of
// an open session lasts until its timer is processed, so a backlog can delay the end of a revoked hold.
package table
