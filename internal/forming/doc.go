// Package forming has the rules that keep a service in one Raft group. It has no clock and does no I/O.
// All times in it are durations that one machine has measured, so no two wall clocks are compared.
//
// [Decide] says whether a new group may start. The bootstrap, the first restore from a backup store,
// the re-forming after a lost majority and an operator's reset all ask it, with the evidence that they have:
//
//  1. No earlier group is known to run.
//  2. Every node that might belong to one is accounted for. Silence is not absence.
//  3. The leases that an earlier group may have granted have expired.
//  4. The new group starts from the newest state, and takes the next generation.
//
// No rule can find a group that nothing names and nothing reaches. So [Meet] and [Arbitrate] say which of
// two groups gives way or pauses when they come into contact, through the network or through the store.
//
// Three callers collect the evidence: package founding before a bootstrap, the engine before a re-forming and when
// two groups meet, and package archive from the claims in the store. Nodes keep their group's origin, generation and
// age in memory and in the claim, and not in the replicated state.
//
// docs/design/forming.md has the promises that follow from these rules.
package forming
