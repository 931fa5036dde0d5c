// Peerbench measures clatter beside other systems, and writes the figures of docs/reference/benchmarks.md and
// the README. It runs on Linux, in its own directory. From the repository root:
//
//	go -C internal/test/bench run . -rows write,lock/64 -peers redis   print a selection
//	go -C internal/test/bench run . -list                              print the rows and peers
//	go -C internal/test/bench run . -rounds 0 -binaries DIR            only compile
//	go -C internal/test/bench run . -publish                           measure and rewrite the pages
//	go -C internal/test/bench run . -publish -resume                   measure only what failed or is missing
//	go -C internal/test/bench run . -publish -rows memory              measure and rewrite only the table of peak memory
//	go -C internal/test/bench run . -redraw                            rewrite the pages from the saved results
//
// It is a module of its own, which is not published, so that users do not depend on the peers.
//
// # Method
//
// It starts every system itself on loopback, with data under TMPDIR, which must be on a real disk.
// Each system gets new processes and an empty cluster in every round. The systems take turns, in an
// order that each round reverses, so that noise on the machine affects all alike. A ratio compares two
// results of the same round. Tables go to standard output, and single measurements to standard error.
//
// The rows of the README and the chart get all rounds and the full time. So that the whole page takes under
// twenty minutes, its other rows get at most two rounds and two fifths of the time, and some peers get fewer
// rounds. A row that -rows names, and a peer that -peers names, are not shortened in this way.
//
// Every system that is compared has three application processes, over which the callers are spread
// evenly. An embedded system has one member in each of them, and the others have clients there. A
// process for each system and round, the job, directs them and does no work itself. Every process is
// killed when its parent ends.
//
// Callers run closed loops, and a warm-up of a sixth of the time precedes each measurement. A single
// caller is at the leader in every system; at a follower it would pay another round trip. p99 is taken
// over the calls of all processes. A closed loop sends less during a stall, so it is lower than the p99
// under a fixed rate of arrivals would be.
//
// For failover, all systems keep their default timers, and the leader's process gets SIGKILL. The time
// runs until a caller at one of the other two members has written.
//
// For the longest lock call, each process has one more caller, which takes and releases a lock of its own
// every 5 ms. Nine callers fill the state, with 100 keys or tasks in each call.
//
// The memory rows run only on request, and are saved in memory.json. In them the job itself writes, as a client,
// so that the callers' memory counts for neither system. docs/reference/benchmarks.md says what is measured.
//
// # How the systems differ
//
// All sync a write before they acknowledge it. clatter uses QUIC with TLS, and the others plain TCP.
//
//   - clatter and etcd are embedded, and callers use the member of their own process. etcd's locks are
//     concurrency.Mutex. The api rows put the callers in three further processes, as grpc-go clients
//     without TLS or request IDs.
//   - dragonboat is embedded likewise, with the timers of its examples. Its state machine is a bare map
//     without history or snapshots, and a watcher is a hook in it. It has no sessions, so a repeated
//     proposal can be applied twice. The row "complete" turns on mutual TLS, a snapshot every 100,000
//     entries and a session for each caller, and leaves clatter as it is.
//   - hashicorp/raft has the same map, and BoltDB with a log cache. All callers are at the leader,
//     because it forwards nothing. A read is VerifyLeader and a lookup.
//   - ZooKeeper is three JVMs, with callers over TCP. They warm up for ten seconds, which on few cores
//     may not finish their compilation. A read is sync and get, which involves no quorum. Locks are the
//     standard recipe.
//   - Redis is one server with appendfsync always, so it has one copy and no failover. Callers use TCP.
//     Locks are redsync, which polls.
//   - asynq has such a Redis server, and River one PostgreSQL server. Both poll more often than by
//     default. As with clatter, each application process submits tasks and has 64 handlers. clatter and
//     River keep finished tasks, and asynq deletes them. River records ends by a timer, which steady
//     work never waits for, so the time of every system runs until its last handler.
//
// Only clatter has AsyncUnlock, so those rows show the peers' results from the plain lock rows.
//
// The rows without peers keep clatter's nodes in the job's process, except for the voters of a large cluster, of
// many queues and of a million tasks.
// The rows in suites.go run Go benchmarks elsewhere in the repository, whose comments describe their peers.
package main
