// Package version lists the cluster versions.
//
// The cluster version is one number in the replicated state. It selects the rules of the state
// machine and the formats of log entries, snapshots and backups. A build applies and reads every version
// from [First] to [Newest], and Newest is called its build level. The rules and readers of a
// released version are never changed or removed.
//
// A build serves calls only from [Oldest] on, so code outside the state machine needs a gate only for Newest,
// and for Byzantine mode, whose machine stays at [Second].
//
// docs/operate/upgrading.md has the upgrade steps.
package version
