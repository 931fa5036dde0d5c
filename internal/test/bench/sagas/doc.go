// Package peers measures three-step sagas on clatter and on the DBOS Go module in one run.
// From the repository's root, with a throwaway
// PostgreSQL server on loopback:
//
//	.ci/with-postgresql go -C internal/test/bench/sagas test -bench . -benchtime 3s
//
// TMPDIR must be on a real disk.
//
// # What is equal
//
// A run has three steps that only change a state of about 100 bytes. Its start, the result of each
// step and its end are synced to disk before it goes on. Every caller starts a run with an ID of its
// own, waits for its result and checks it, and then starts the next. Burst tries several numbers of
// callers and compares the best rate of each system; Latency has one caller.
//
// # What is not
//
// clatter runs three nodes in the benchmark's process, which encrypt their traffic and each keep a
// copy; a write returns when two have synced it. A run goes through a queue, so any node may work on
// it. DBOS keeps one copy in PostgreSQL, reached by plain TCP, and runs a workflow in the process that
// starts it, which is its fastest way. Both share one disk and the same processors.
package peers
