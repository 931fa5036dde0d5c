// Package version lists the cluster versions.
//
// The cluster version is one number in the replicated state. It selects the rules of the state
// machine and the formats of log entries, snapshots and backups. A build can run every version
// from [First] to [Newest], and Newest is called its build level. The rules and readers of a
// released version are never changed or removed.
//
// docs/upgrading.md has the upgrade steps and the features of each version. docs/versions.md lists
// how older clusters and nodes behave differently; add to it when a version changes a rule.
package version
