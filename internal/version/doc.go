// Package version lists the cluster versions.
//
// The cluster version is one number in the replicated state. It selects the rules of the state
// machine and the formats of log entries, snapshots and backups. A build can run every version
// from [First] to [Newest], and Newest is called its build level. The rules and readers of a
// released version are never changed or removed.
//
// docs/operate/upgrading.md has the upgrade steps. docs/releases/cluster-versions.md lists the features
// of each version, and how older clusters and nodes behave differently; add to it when a version changes a rule.
package version
