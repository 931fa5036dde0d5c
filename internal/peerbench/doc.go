// Peerbench measures clatter beside other systems, and writes the figures of docs/benchmarks.md and
// the README. It runs on Linux, in its own directory. From the repository root:
//
//	go -C internal/peerbench run . -rows write,lock/64 -peers redis   print a selection
//	go -C internal/peerbench run . -list                              print the rows and peers
//	go -C internal/peerbench run . -publish                           measure and rewrite the pages
//	go -C internal/peerbench run . -publish -resume                   measure only what failed or is missing
//	go -C internal/peerbench run . -redraw                            rewrite the pages from results.json
//
// It is a module of its own, which is not published, so that users do not depend on the peers.
//
// # Method
//
// It starts every system itself on loopback, with data under TMPDIR, which must be on a real disk.
// Each system gets a new process and an empty cluster in every round, and the systems take turns, so
// that noise on the machine affects all alike. A ratio compares two results of the same round. Tables
// go to standard output, and single measurements to standard error.
//
// Callers run closed loops and are spread evenly over the members. A single caller is at the leader in
// every system; at a follower it would pay another round trip.
//
// For failover, all systems keep their default timers. The members of clatter, etcd and ZooKeeper are
// then processes and get SIGKILL, and the two libraries are shut down without a transfer of leadership.
// clatter's callers are on nodes that do not vote. The time runs until one of six clients has written.
//
// # How the systems differ
//
// All sync a write before they acknowledge it. clatter uses QUIC with TLS, and the others plain TCP.
//
//   - clatter and etcd run three members in one process, with the callers inside the members. etcd's
//     locks are concurrency.Mutex. The api rows use grpc-go clients without TLS or request IDs.
//   - dragonboat runs likewise, with the timers of its examples. Its state machine is a bare map without
//     history or snapshots, and a watcher is a hook in it.
//   - hashicorp/raft has the same map, and BoltDB with a log cache. All callers are at the leader,
//     because it forwards nothing. A read is VerifyLeader and a lookup.
//   - ZooKeeper is three JVMs, with callers over TCP. They warm up for ten seconds, which on few cores
//     may not finish their compilation, and run only in the first round. A read is sync and get,
//     which involves no quorum. Locks are the standard recipe.
//   - Redis is one server with appendfsync always, so it has one copy and no failover. Callers use TCP.
//     Locks are redsync, which polls.
//
// The rows in suites.go run Go benchmarks elsewhere in the repository, whose comments describe their peers.
package main
