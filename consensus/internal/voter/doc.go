// Package voter runs one Raft replica, as a voter or a standby, and answers its peers. It gives
// consensus/internal/core/replica and internal/machine goroutines, a disk and a network:
//
//	stream or local client -> loop -> the replica packs an entry
//	   -> persister (fsync) and senders -> a majority -> applier -> machine
//	   -> the answer returns by its position in the entry
//
// A node has one [Server], which opens a [Voter] when the node becomes a Raft member.
//
//	commands      serve.go, relay.go; leader.go for the local client
//	reads         read.go, serve_read.go
//	watches       hub.go, serve_watch.go
//	the replica   voter.go, loop.go, office.go, late.go; persist.go and apply.go beside the loop
//	snapshots     snapshot.go, retention.go; carrier.go and receiver.go between peers
//	erasure       erase.go, erase_lagging.go, erase_status.go
//	peers         peers.go, sender.go; herald.go for commit notices, read_beats.go for heartbeats of reads
//	membership    autopilot.go, seats.go, orders.go, departures.go, shortfall.go
//	versions      upgrade.go
//	backups       copy.go, local_state.go; seed.go for the first state of a cluster
//
// # Invariants
//
//   - Only the loop goroutine touches the replica.
//   - A write is answered only after its entry is on the disks of a majority and of the leader, and
//     is applied there (P2).
//   - A message that Raft ties to a write is sent only after that write is durable.
//   - After the first error of the log, this process acknowledges nothing more. The replica
//     transfers its leadership and goes silent.
//   - The loop never waits for the disk, a peer or a client. Limited queues drop what Raft resends.
//     Storage acknowledgements have unlimited queues, because the loop and the persister would
//     otherwise wait for each other.
//   - A voter that the others' logs do not reach gets a snapshot. The carrier streams it, the
//     receiver verifies it on disk, Raft decides whether it is needed, the persister installs it,
//     and the applier swaps the machine in log order (protocol 17).
//
// All of this assumes that disks keep what they have synced. A voter whose disk has lost such data
// lacks entries that it has acknowledged. A running leader relies on them, which ends that replica.
// If the leader is gone too, that voter and others that never had the entries may elect the next
// leader, and the loss cannot be detected.
package voter
