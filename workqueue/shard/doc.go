// Package shard spreads long-running work over a cluster, so that each piece has one owner: a
// consumer for each partition, a poller for each tenant, a connection for each device.
//
// Every node opens the same [Group] and calls [Group.Run], which runs a function for each shard that
// the node owns. [Group.Owner] and [Group.Handler] route to the owner of a key.
//
// # Safety
//
// Each shard is a lock, and its function runs under that lock. So the function's context ends before
// another node gets the shard, and [Shard.Token] fences a function that goes on regardless.
//
// The longest-serving node writes a plan, which tells each node what to lock. A stale or wrong plan
// can delay a shard, but cannot give it two owners.
//
// # Concurrency
//
// Everything here may be called from any goroutine.
package shard
