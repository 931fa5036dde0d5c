// Package protocol defines what a client and a voter say to each other: frames on a stream, and the
// interfaces [Leader] and [Reader] when both are in one process. It does no I/O.
//
// Nodes of different releases exchange these frames, so their numbers and layouts must not change.
package protocol
