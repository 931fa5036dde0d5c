package event

import "time"

// The sites. Home is the cluster under test. Far has a single node, which is named Far too.
const (
	Home = "home"
	Far  = "far"
)

// Command is a line that a worker reads from its standard input.
type Command string

const (
	Ballast Command = "ballast" // write enough to compact the log
	Quiet   Command = "quiet"   // stop making writes, but go on handling tasks and observing
	Final   Command = "final"   // wait until no work is left, and record the final state
	Backlog Command = "backlog" // submit tasks that nobody handles
	Digest  Command = "digest"  // record what is stored
	Backup  Command = "backup"  // write the backup file
	Restore Command = "restore" // restore that file
)

// The limit of both rate limiters.
const (
	LimitBurst    = 4
	LimitInterval = time.Second // between two tokens
)

// Parties is the size of the barrier and of each latch.
const Parties = 3

// Shards is the size of the shard group.
const Shards = 6

// SagaFails reports whether the last step of a run fails. The saga's steps are a, b and c, and their
// compensations are A, B and C. Each call that succeeds appends its letter to the state.
func SagaFails(run int64) bool { return run%3 == 0 }

// The parts of each two-phase commit: two participants, and a key written with the decision.
const (
	Orders      = "orders"
	Stock       = "stock"
	DecisionKey = "key"
)

// The states of a branch.
const (
	Prepared   = "prepared"
	Committed  = "committed"
	RolledBack = "rolled-back"
)
