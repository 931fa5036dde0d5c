// Package event defines what the processes of the soak test share: the events that workers record,
// the commands that they obey, and the constants of the workload.
package event

import (
	"encoding/json"
	"strings"
	"time"
)

// Event is one line of a history. Its Kind says which fields it uses.
type Event struct {
	Kind Kind
	Proc string // the node's name and the number of its start, as in "n3.2"
	Seq  uint64 // unique within Proc; a call's result has the Seq of its announcement

	// Start and End count from the start of the run, on a clock that all processes share.
	Start, End time.Duration
	Result     Result
	Err        string `json:",omitempty"`

	Key    string      `json:",omitempty"`
	ID     string      `json:",omitempty"`
	Value  string      `json:",omitempty"`
	Old    string      `json:",omitempty"`
	N      int64       `json:",omitempty"`
	Sum    int64       `json:",omitempty"`
	Token  uint64      `json:",omitempty"`
	List   []string    `json:",omitempty"`
	Status *NodeStatus `json:",omitempty"`
}

// Node returns the name of the node that recorded e.
func (e Event) Node() string {
	name, _, _ := strings.Cut(e.Proc, ".")
	return name
}

// Site returns the site of the node that recorded e.
func (e Event) Site() string {
	if e.Node() == Far {
		return Far
	}
	return Home
}

// String returns e as a line of a history, without the newline.
func (e Event) String() string {
	line, _ := json.Marshal(e) // no field can fail to encode
	return string(line)
}

// NodeStatus is a sample of a node's view of the cluster and of its resource use.
type NodeStatus struct {
	Leader                                  string
	Voters, Standbys, Superseded, Tolerates int
	Term, Applied, Hash                     uint64
	Goroutines, Files                       int
	HeapBytes                               uint64
}

// Result is the outcome of a call.
type Result string

const (
	OK       Result = "ok"
	Refused  Result = "refused" // the object answered no: a conflict, a duplicate, a rate limit
	NoEffect Result = "no-effect"
	Unknown  Result = "unknown" // also of a call that never returned
)

// Kind names a call or an observation.
type Kind string

const (
	Get       Kind = "get"        // Key has Value
	Put       Kind = "put"        // Key gets Value at revision N
	CAS       Kind = "cas"        // as Put, if Key has the value Old
	FinalGet  Kind = "final-get"  // as Get, after the workload
	Change    Kind = "change"     // watch ID yields Key and Value at revision N
	Synced    Kind = "synced"     // watch ID is complete up to revision N
	Ephemeral Kind = "ephemeral"  // a read of Key while its session is valid; Refused if it is missing
	Transfer  Kind = "transfer"   // a transaction makes version N of the bank of site Key
	Scan      Kind = "scan"       // the bank of site Key has version N, and its balances add up to Sum
	View      Kind = "view"       // as Scan, from a local view
	Mirror    Kind = "mirror"     // as Scan, from the mirror of the other site's bank
	Add       Kind = "add"        // adding 1 to the counter gives N
	FinalSum  Kind = "final-sum"  // the counter is N after the workload
	NextID    Kind = "next-id"    // Next returns N
	Lock      Kind = "lock"       // lock Key is granted with Token
	Held      Kind = "held"       // the hold of Key with Token was valid at Start
	Fenced    Kind = "fenced"     // the holder of Key with Token increments a register to N
	Retained  Kind = "retained"   // as Held, for a lock that its node retains
	Strict    Kind = "strict"     // a request to the strict limiter
	Leased    Kind = "leased"     // a request to the leased limiter
	Once      Kind = "once"       // once.Do for Key returns Value
	OnceRun   Kind = "once-run"   // the function for Key runs with Token and makes Value
	CountDown Kind = "count-down" // the node counts latch Key down
	LatchOpen Kind = "latch-open" // a wait for latch Key
	Enter     Kind = "enter"      // the barrier is entered in generation N
	Inside    Kind = "inside"     // the caller was in generation N with a valid session at Start
	Exit      Kind = "exit"       // the barrier's Leave for generation N

	Submit    Kind = "submit"     // the task with the unique Key has ID
	TaskStart Kind = "task-start" // task ID with Key starts under the claim Token
	TaskDone  Kind = "task-done"  // the handler of task ID succeeds
	TaskDead  Kind = "task-dead"  // task ID is dead after the workload
	Tick      Kind = "tick"       // task ID runs for tick number N
	TickDead  Kind = "tick-dead"  // a tick's task ID is dead after the workload
	SagaStart Kind = "saga-start" // run N is started
	SagaCall  Kind = "saga-call"  // run N makes the call Key with the state Value
	SagaEnd   Kind = "saga-end"   // run N has ended with the status Key and the state Value

	Checkpoint Kind = "checkpoint" // the owner of shard Key stores its Token
	Resume     Kind = "resume"     // a new owner of shard Key reads the stored Token

	Commit     Kind = "commit"     // two-phase commit of transaction ID; Refused if it is aborted
	Branch     Kind = "branch"     // participant Key has transaction ID in the state Value after the workload
	Register   Kind = "register"   // the healthy service instance ID is registered
	Deregister Kind = "deregister" // instance ID is closed
	Lookup     Kind = "lookup"     // the healthy instances are List

	Crowd      Kind = "crowd"       // of many concurrent calls, at least Sum and at most N add 1 to the crowds' counter
	FinalCrowd Kind = "final-crowd" // that counter is N after the workload
	Overloaded Kind = "overloaded"  // N calls of a crowd get ErrOverloaded, the first with Err

	Status  Kind = "status"
	Stored  Kind = "stored"  // Value sums up the stored data
	Leave   Kind = "leave"   // the node's Leave
	Done    Kind = "done"    // the Command Key has finished
	Failure Kind = "failure" // the worker cannot do its job because of Err
)
