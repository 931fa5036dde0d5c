// Package upgradetest checks the checkout against each release, whose source it takes from the git history:
//
//	.ci/upgrade-check                   everything; .ci/release-check leaves the deploys that skip a release to .ci/long
//	.ci/upgrade-check -short            without patch releases and the slow tests
//	.ci/upgrade-check -short -older N   also with the data of only the last release and one older one, as in .ci/run
//
// Each node is a process of the program in the agent directory, on loopback and real files. The releases
// are compiled with two small changes, which suspendTimedSnapshots and keepLeadersRoutes explain.
//
// # Checks
//
// Of the last minor release:
//
//   - Go API: Every name of its api.txt remains with its type. Its examples compile, and its Example tests pass.
//   - Other interfaces: Routes, JSON fields, events, metrics, commands, flags and variables remain. The protobuf
//     schema, a policy's verdicts and sample answers of the API stay the same.
//
// Of each release that the checkout runs beside, from build level version.Oldest on:
//
//   - Rolling upgrade: Nodes are upgraded under load, rolled back, upgraded again and finalized. No call fails or is
//     lost, and replicas have equal hashes. The slow tests add a leader that is upgraded last, crashes, a cluster that
//     has held its version, and every kind of value in payloads, results, checkpoints, maps, sagas, outbox rows and
//     the API.
//
// Of every release:
//
//   - Stored data: The checkout opens the release's dataset from a log, a snapshot, a backup, the output of
//     Recover and a backup store, and continues its work.
//   - Skipped releases (slow): A rolling deploy is refused and leaves the data as it was. After a full stop, a
//     majority is raised and serves. A cluster of 0.6.0 that a fan-out has left stuck then drains.
//   - Byzantine mode (slow): The checkout continues the release's cluster, and runs beside recent replicas.
//
// The checks do not cover Config.TLS, sites, S3, the fields of the command line's JSON output or the flags of
// clatter-bft.
//
// # Adding a stored feature
//
// Add it to features in the agent, with the build level of the next release as since. The agent is built with the
// tag releaseN for a release of level N, so put code that needs a newer API in a file that excludes the older tags.
// Every file also needs the tag upgrade. Until that release is listed, only a run without -short has the feature.
package upgradetest
