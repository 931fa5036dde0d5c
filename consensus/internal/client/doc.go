// Package client sends commands to the leader, and reads and watches to a voter. Every node has a
// [Client]. It knows nothing of Raft, and reaches the replica of its own node through [Host].
//
// A call is resent with the same session and sequence number until it is answered or its context
// ends. The error is then outcome.ErrNoQuorum if no attempt can have reached the log, and otherwise
// outcome.ErrUnknown. A node that reaches a voter but not the leader has its calls relayed by that
// voter after about two election timeouts.
//
//	a command   client.go; link.go over a stream, local.go in process, relay.go through a voter
//	a read      client.go, stale.go, copy.go
//	a watch     watch.go, feed.go
//	an event    route.go
package client
