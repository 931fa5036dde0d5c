package main

import (
	"cmp"
	"context"
	"strings"
	"time"
)

// measurement runs a row and reports its results.
type measurement func(context.Context, *bench) error

// sharedMeasurement runs a row on the system that the job's rows share.
type sharedMeasurement func(context.Context, *bench, *deployment) error

// row is a line of the tables. Its name is a group, and a size after a slash.
type row struct {
	name, title string
	setUp       string // where clatter's nodes run, unless that is threeProcesses
	shared      sharedMeasurement
	alone       measurement // instead of shared: has a process of its own, and starts what it needs
	suite       *suite      // instead of both
	headline    bool        // is in the README, and always gets the full time and all rounds
	peersAs     string      // the row in which the peers do the same work, so that they need not repeat it
	own         bool        // has no peers, and is in a table of its own
	memory      bool        // is in the table of peak memory, which has a run and a file of its own
	once        bool        // runs only in one round; not for shared rows
	extra       bool        // is not in the main run of docs/reference/benchmarks.md, and runs only on request
}

// These are the set-ups that several rows share.
const (
	threeProcesses = "3 processes"
	oneProcess     = "3 nodes in 1 process"
	remoteCallers  = "3 processes, callers in 3 more"
	allInOne       = "All nodes in 1 process"
	votersApart    = "3 processes for the voters, 1 for the rest"
)

// heading returns the first two cells of the line for a part of the row.
func (r row) heading(part string) []string {
	return []string{strings.TrimSuffix(r.title+", "+part, ", "), cmp.Or(r.setUp, threeProcesses)}
}

const chartRows = "lock/64,handover,write/256,read/64,failover,durable"

var rows = []row{
	{name: "start", title: "Start until the first write", shared: firstWrite},
	{name: "lock/1", title: "Lock and unlock, 1 caller", shared: rate(loadLocks, 1, members), headline: true},
	{name: "lock/64", title: "Lock and unlock, 64 callers", shared: rate(loadLocks, 64, members), headline: true},
	{name: "lock/async-1", title: "Lock and unlock, 1 caller, `AsyncUnlock`", shared: rate(loadAsyncLocks, 1, members), headline: true, peersAs: "lock/1"},
	{name: "lock/async-64", title: "Lock and unlock, 64 callers, `AsyncUnlock`", shared: rate(loadAsyncLocks, 64, members), peersAs: "lock/64"},
	{name: "handover", title: "Handover of one lock among 32 waiters", shared: handover},
	{name: "write/1", title: "Write, 1 caller", shared: rate(loadWrites, 1, members)},
	{name: "write/64", title: "Write, 64 callers", shared: rate(loadWrites, 64, members), headline: true},
	{name: "write/256", title: "Write, 256 callers", shared: rate(loadWrites, 256, members)},
	{name: "complete", title: "Write, 256 callers; dragonboat with TLS, snapshots and sessions", alone: completeWrites},
	{name: "write/1024", title: "Write, 1,024 callers", shared: rate(loadWrites, 1024, members), extra: true},
	{name: "read/64", title: "Linearizable read, 64 callers", shared: rate(loadReads, 64, members), headline: true},
	{name: "read/256", title: "Linearizable read, 256 callers", shared: rate(loadReads, 256, members), extra: true},
	{name: "read-leader/64", title: "Linearizable read, 64 callers at the leader", shared: rate(loadReads, 64, 1)},
	{name: "watch", title: "Write until a remote watcher sees it", shared: watchLatency},
	{name: "api/lock", title: "Lock and unlock over gRPC, 64 callers", setUp: remoteCallers, alone: overGRPC(loadLocks, 64)},
	{name: "api/write", title: "Write over gRPC, 64 callers", setUp: remoteCallers, alone: overGRPC(loadWrites, 64)},
	{name: "failover", title: "Leader killed until the next write", alone: failover, headline: true},
	{name: "takeover/10s", title: "Holder killed until the next has its lock, TTL of 10 s", alone: takeover(10 * time.Second), once: true},
	{name: "takeover/3s", title: "The same with a TTL of 3 s", alone: takeover(3 * time.Second), once: true},
	{name: "pause", title: "Longest lock call while a million keys are written and snapshotted", alone: besideKeys, once: true},
	{name: "durable", title: "Durable tasks, 64 callers", setUp: threeProcesses + ", 64 workers each", alone: durableTasks, headline: true},
	{name: "tasks", title: "Durable tasks", setUp: oneProcess + ", 64 workers each", suite: taskSuite, once: true},
	{name: "outbox", title: "Tasks in SQL transactions", setUp: oneProcess, suite: outboxSuite, once: true},
	{name: "sagas", title: "Sagas of three steps", setUp: oneProcess, suite: sagaSuite, once: true},
	{name: "two-phase", title: "Two-phase commit", setUp: oneProcess, suite: twoPhaseSuite, once: true},
	{name: "byzantine", title: "Byzantine writes", setUp: "4 replicas in 1 process", suite: byzantineSuite, once: true},
	{name: "shards", title: "Shards", setUp: "20 nodes in 1 process", suite: shardSuite, once: true},
	{name: "floor", title: "Writes beside their least possible cost", setUp: allInOne, suite: floorSuite, extra: true},
	{name: "retained", title: "A retained lock", setUp: oneProcess, alone: retainedLock, own: true},
	{name: "queues", title: "Durable tasks over 1,000 queues", setUp: threeProcesses + ", each with 2 workers per queue", alone: manyQueues, own: true},
	{name: "backlog", title: "Longest lock call beside a million tasks", alone: besideTasks, own: true, once: true},
	{name: "watchers", title: "CPU time of a write beside 10,000 unrelated watchers", setUp: allInOne, alone: manyWatchers, own: true, extra: true},
	{name: "nodes", title: "Writes from 100 nodes", setUp: allInOne, alone: manyWriters, own: true, once: true},
	{name: "volatile", title: "An empty volatile task", setUp: "1 node", alone: volatileTasks, own: true},
	{
		name: "cluster/100", title: "100 nodes that start together and then idle", setUp: votersApart,
		alone: idleCluster(100), own: true, once: true, extra: true,
	},
	{name: "cluster/200", title: "200 nodes that start together", setUp: votersApart, alone: largeCluster(200), own: true, once: true},
	{name: "keys", title: "A million keys", setUp: oneProcess, suite: millionKeysSuite, own: true, once: true},
	{name: "purge", title: "A directory after 300 MiB of tasks are purged", setUp: oneProcess, suite: purgeSuite, own: true, once: true},
	{name: "memory/keys", title: "100 keys are overwritten, 50,000 times in all", alone: peakMemory(layout{}, overwriteKeys), memory: true, extra: true},
	{
		name: "memory/backup", title: "A backlog of 200 MB is backed up, `GOMEMLIMIT=300MiB`",
		alone: peakMemory(layout{GoMemLimit: "300MiB", Backups: true}, backUpBacklog), memory: true, extra: true,
	},
	{
		name: "memory/drain", title: "A backlog of 336 MB drains, `GOMEMLIMIT=410MiB`",
		alone: peakMemory(layout{GoMemLimit: "410MiB"}, drainBacklog), memory: true, extra: true,
	},
}
