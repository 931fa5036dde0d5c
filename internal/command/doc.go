// Package command defines what a node can ask of the cluster and what it gets back: commands,
// queries, results and events. It holds no state, so code that only talks to the cluster imports
// this package and not the state machine.
//
// A [Cmd] has an [Op] and a body, which is one of the messages here, such as [Acquire] or [Submit].
// A [Query] reads the state. Both are answered with a [Result]. [Encode] and [Decode] convert any
// [Message]. The Problem method of a message says why it is invalid in every state, or returns "".
//
// Messages are stored in logs and hashed, and so are the texts of refusals. A field is only ever
// appended, and every change must depend on the cluster version (see package version).
package command

// second is one second in ns, the unit of all times in messages.
const second = 1_000_000_000
