// Package stuck tells a full cluster that cannot drain from one that drains slowly. It does no I/O.
// Each replica has a [Detector], whose [Report] the log, the metrics and the doctor share.
//
// Refusals and starts of attempts prove nothing, because both kinds of cluster have them. What counts is
// how much of the memory belongs to work that finishes. docs/reference/memory.md has the effect and the limits.
//
// # When a cluster is stuck
//
// A cluster is full while it would refuse a task of 1 MiB. It is stuck after 8 minutes in which neither of
// these was true:
//
//   - The queues and sagas that move hold 1/128 of the limit, or enough to make room. Tasks that are not due
//     yet do not count.
//   - The records outside tasks have shrunk by 64 KiB to a new low. Keys that expire within an hour do not count.
//
// It is not stuck either while time will make room, unless the backlog that does not move is larger than what
// time frees. Time frees the later tasks of queues that move, and the keys and unique windows that end within an
// hour. Those keys and windows do not count if they have been renewed within the last hour and hold less than
// 1/8 of the limit, because such a cache takes back what it frees. Writes in the first 4 minutes are no renewal.
//
// # When a queue moves
//
// A queue moves when one of its tasks succeeds or is removed. For two hours after that, it also moves while its
// tasks save new checkpoints, an attempt has run for 5 minutes, or its rate limit puts 5 minutes between starts.
// A saga's long attempt does not count once the reserve is full, because it may be waiting for room.
//
// A queue whose attempts finish nothing may be waiting for a later stage, so it moves while another queue works
// off at least 64 KiB and gets no new tasks. Its attempts may also be loops that start again after each refusal.
// If they end with refusals, and every queue that moves keeps getting new tasks while fan-outs are refused, none
// of those queues counts.
//
// Paused queues, tasks that are due later and runs that get no signals do not move. They may be intended, but the
// cluster refuses new tasks for as long as they wait.
//
// # What the report names
//
// The report names the kind of record that holds the most, with its largest queue or saga. It adds other kinds
// that hold at least half of what must be freed, except for tasks that only wait for their time or for other
// tasks. If attempts finish nothing, it also names the largest queue that is paused and the largest without
// workers, because they may be the stage that blocks.
package stuck
