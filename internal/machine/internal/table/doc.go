// Package table provides what all tables of the state machine share: the [Step] in which a command
// is applied, with its clocks, events and work [Budget]; the [Shared] counters; an indexed [Heap]
// and an intrusive [List]; and the write [Barrier] that lets a snapshot be encoded while the state
// changes.
//
// Everything here is deterministic, and none of it is safe for concurrent use.
package table
