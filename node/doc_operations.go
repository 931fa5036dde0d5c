// # Changes of voters
//
// A member can vote unless it has NonVoter, cannot be dialed, is stopping, or has no Dir while all
// voters have one. A cluster below its target promotes members two at a time, so that the number of
// voters stays odd. The target is the largest [Config.Voters] among the most recently started majority
// of the nodes that set it and can vote. It does not fall below 3 while a voter leaves Voters unset.
//
// A voter that stops waits for its successor to catch up. [Node.Leave] with a Dir returns an error if
// its context ends first. [Node.Decommission], and Leave without a Dir, shrink the voter set instead,
// after half of the remaining time or 30 s. If the rest would then have no quorum because another voter
// is down, that voter loses its vote too, and joins again when it returns.
//
// With an even number of voters, Leave gives up the vote even without a successor, because the smaller
// set tolerates as many failures. A standby that stops gives up its slot, and copies the state again if
// it becomes a standby after its restart.
//
// # Readiness
//
// Besides a quorum, [Node.Ready] waits for the following:
//
//   - A voter or standby that starts with its directory must catch up with the log.
//   - If the node has a voter's name but not its log, it or a standby must take over the vote. Until
//     then, [Status] lists the name as superseded.
//   - If it has a standby's name but not its log, it must be a standby again, unless there are enough.
//   - While the cluster can grow toward its target, the missing voters must be added.
//   - If the node can vote and starts without state, a voter that is down must return or be replaced.
//
// A node that is not needed as a voter does not wait to become a standby, which takes about 5 s more.
// If the missing redundancy depends on a node that is alive but unreachable, the node logs a warning
// after 30 s and becomes ready.
//
// # Shortages
//
// An idle node has about 13 file descriptors open, and one more for each 8 MiB of log. It retries a file
// operation that fails for lack of a resource, and a snapshot that fails for any reason. Calls wait if
// a majority of the voters is affected. A shortage at the UDP socket drops packets, which are sent
// again. [Start] may return an error during a shortage; call it again.
//
// # Reloading the secret
//
// A change of [Config.SecretFile] applies once the file has read the same twice, half a second apart.
// A writer that may pause for longer should write a new file and rename it.
//
// The key of QUIC stateless resets changes only at a restart. Until then, a holder of the old secret who
// can observe a node's packets can reset its connections.
package node
