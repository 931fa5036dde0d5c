// Package consensus decides: a few nodes vote (Raft, by [go.etcd.io/raft/v3]) and
// every node, voter or not, has a [Client] that brings commands to the leader and
// reads to a voter.
//
// It is made from pure cores: internal/founding decides who the first voters are,
// internal/replica is one Raft replica as a step function, internal/machine is the
// replicated state. This package gives them goroutines, disk and network:
//
//	Do -> Client -> one stream to the leader -> loop -> replica packs an entry
//	   -> persister (fsync) and senders -> a majority -> applier -> machine
//	   -> the answer goes back by its place in the entry
//
// # Where things are
//
//	a call         client.go, link.go, local.go, relay.go; serve.go at the leader
//	a read         read.go, stale.go
//	a watch        watch.go, feed.go; hub.go, serve_watch.go at the voter
//	the replica    voter.go, loop.go, office.go; persist.go and apply.go beside the loop
//	snapshots      snapshot.go, retention.go; carrier.go, receiver.go on the way to a peer
//	peers          peers.go, sender.go; herald.go for when they hear of a commit
//	who votes      autopilot.go, orders.go for operators, seats.go
//	the founding   founder.go, store.go
//
// # Invariants
//
//   - The replica is touched by one goroutine, the loop of its voter.
//   - No answer of a write leaves before the entry is on the disk of a majority and
//     of the leader, and applied there (P2).
//   - No message that raft ties to a write leaves before that write is durable.
//   - After the first error of the log nothing is acknowledged any more by this
//     process: the replica gives leadership away and falls silent.
//   - The loop never waits: not for the disk, not for a peer, not for a client.
//     Bounded queues drop what raft sends again; storage acknowledgements have
//     queues of their own that are never full, because the loop and the persister
//     would otherwise wait for one another.
//   - A voter that the logs of the others do not reach gets a snapshot: the carrier of
//     its peer streams it, the receiver verifies it on the disk, raft says whether it is
//     wanted, the persister installs it, and the applier swaps the machine in the order
//     of the entries around it (protocol 17).
//   - A raft id belongs to one directory for all time. A directory whose log is gone
//     gets a new one (protocol 14).
//
// # Concurrency
//
// Engine and Client may be used from any number of goroutines.
//
// # Failure
//
// Calls are sent again, with the same bytes, until they are answered or their ctx
// ends. When it ends, the error Is [ErrNoQuorum] if no attempt can have reached the
// log, else [ErrUnknown]. When a leader dies, calls succeed again as soon as the
// next one is elected; while no majority of the voters is connected, they wait.
// A node that reaches a voter and not the leader has its calls passed on by that voter,
// after about two election timeouts, and reads at a voter that is in touch.
// A broken disk ends the replica ([Engine.Err]), not the node: its Client goes on
// with the other voters, and the host process is never harmed.
//
// All of this rests on disks that keep what they call synced. A voter whose disk has
// lost such data lacks entries that it has acknowledged: a living leader counts on them,
// which ends that replica; if the leader is gone too, voters that never had the entries
// may elect the next one together with it, and nobody can tell that they are lost.
package consensus
