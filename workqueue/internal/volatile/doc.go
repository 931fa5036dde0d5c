// Package volatile implements queues whose tasks stay in the memory of the node that submitted them.
//
// That node, the origin, keeps a record of each task. It hands tasks to thieves, and runs them again
// when membership reports a thief dead or restarted. Nothing passes through consensus.
//
// Invariants T1 and T2 of docs/design/protocol.md apply: only the first report for the current attempt and
// hand-over counts, and an unfinished task is in exactly one place unless a live thief is declared
// dead. An attempt number repeats only after a snooze or a leave, which do not count as attempts.
package volatile
