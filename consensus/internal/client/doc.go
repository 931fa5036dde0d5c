// Package client sends commands to the leader, and reads and watches to a voter. Every node has a
// [Client]. It knows nothing of Raft, and reaches the replica of its own node through [Host].
//
// A call is resent with the same session and sequence number until it is answered or its context
// ends. The error is then consensus.ErrNoQuorum if no attempt can have reached the log, and otherwise
// consensus.ErrUnknown. A node that reaches a voter but not the leader has its calls relayed by that
// voter after about two election timeouts. A silent link is kept until that other way has answered.
//
//	a command   client.go; link.go over a stream, local.go in process, relay.go through a voter
//	waiting     gate.go; abandon.go for a caller that leaves
//	a put       join.go and shared.go, if it shares a command with others
//	a read      client.go, stale.go, copy.go
//	a watch     watch.go, feed.go
//	an event    route.go
//
// # Waiting
//
// A call waits in the gate of its line until the link has room for it. A session's command gets its
// sequence number only then, so the order of the waiting ones is free, and one that is abandoned there
// leaves nothing behind. Renewals, releases and cancels never wait for room.
//
// # Overtaking
//
// Commands wait in the three lines of package flow, so that locks do not wait behind data (protocol
// 38). Nothing overtakes in the log, so the leader admits only what is applied in about one election
// timeout. When a call has been unanswered for 100 to 200 ms, the client opens a second stream for
// sessions and locks, and sends their pending commands there again, which L4 makes harmless. The leader
// sends lock events on that stream too.
//
//   - A release, a downgrade, or the closing or suspending of a session stays behind earlier writes of
//     its node that its hold guards, and behind those whose caller has stopped waiting. Otherwise a write
//     with an unknown outcome could be applied under the next holder. Closing and suspending also stay
//     behind the session's own writes. Only the client knows this, so the leader lets a release overtake
//     only if it came on the second stream.
//   - A renewal can overtake the task assignments that its answer counts (protocol 15). The owner
//     considers them lost only after a renewal of no sessions, which never overtakes, has been answered.
//   - Renewals may overlap. Each answer counts from its own request (protocol 20).
//
// The leader's welcome carries a random ticket, by which the second stream names the first.
package client
