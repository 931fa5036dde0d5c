// Package upgradetest checks the checkout against each release, whose source it takes from the git history:
//
//	.ci/upgrade-check -short   the newest release, without the slow tests; for every change
//	.ci/upgrade-check          everything
//
// Each node is a process of the program in the agent directory, on loopback and real files.
//
// # Checks
//
//   - Go API: Every exported name remains, with its type, although a type may move behind an alias. No interface
//     that users can implement gains a method. The release's Example tests pass.
//   - Other interfaces: Routes, JSON fields, events, metrics, commands, flags and variables remain. The protobuf
//     schema, a policy's verdicts and sample answers of the API stay the same.
//   - Stored data: The checkout opens the release's dataset from a log, a snapshot, a backup, the output of
//     Recover and a backup store, and continues its work.
//   - Rolling upgrade: Nodes are upgraded under load and finalized. No call fails or is lost, and replicas have
//     equal hashes. The slow tests add rollbacks and crashes.
//   - Filters by text: Until a cluster of 0.6.0 is finalized, a search or action by text is refused and changes
//     nothing, whichever build leads.
//   - Full cluster (slow): A cluster of 0.6.0 that a fan-out has left stuck is upgraded and finalized, and then
//     drains. So does a new cluster that restores its backup.
//   - Byzantine mode: The checkout continues the release's cluster, and runs beside its replicas.
//
// The checks do not cover Config.TLS, sites, S3, the fields of the command line's JSON output or the flags of
// clatter-bft.
//
// # Adding a stored feature
//
// Add it to features in the agent, with the build level of the next release as since. The agent is built with the
// tag releaseN for a release of level N, so put code that needs a newer API in a file that excludes the older tags.
// Every file also needs the tag upgrade. Until that release is listed, only .ci/long upgrade runs the feature.
package upgradetest
