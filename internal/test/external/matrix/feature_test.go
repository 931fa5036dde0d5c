package matrix

import (
	"cmp"
	"context"

	"github.com/clatter-go/clatter/node"
)

// A feature is a row: a workload, and what the manual promises for it.
type feature struct {
	name        string
	packages    []string    // the public packages that the row covers
	promises    promises    // in addition to commonPromises
	grants      []node.Role // what the manual requires beyond write access to the own prefix
	twoSites    bool        // the row needs a second cluster, and gateways
	backups     bool        // the cluster has a backup store
	inbound     bool        // the workload runs in the second cluster
	drains      string      // the promise that accepted work finishes, if that holds at a limit too
	interrupted bool        // the workload has functions that run until Leave interrupts them
	detail      bool        // the row adds to its feature's main row, and runs only when a flag selects it
	whenFull    fullOutcome // what the steps do while a backlog fills the memory

	// workload is called once for each name. Its variables stand for the world outside the
	// cluster: all nodes share them, and they survive restarts.
	workload func(name string) program
}

// A fullOutcome is the least that a workload achieves in a cluster whose memory is full.
type fullOutcome int

const (
	isRefused fullOutcome = iota // a step that fails does so with a refusal that names memory_bytes
	updates                      // likewise, but steps succeed under a name whose data is already stored
	goesOn                       // steps succeed, also under a new name
	waits                        // steps may time out or make no progress, because they do not see the refusal
)

// A program is what an application does when its node has started. It is repeated until it succeeds.
type program func(p *process) (step, error)

// A step is one unit of work. Each application node begins one in every period, unless it is busy.
type step func(ctx context.Context, c *call) error

// promises maps the name of a promise to its text.
type promises map[string]string

var commonPromises = promises{
	"progress":      "When the condition has ended, the workload succeeds on every node.",
	"errors":        "Calls fail only with the errors that the manual gives for the condition.",
	"keeps-running": "A call that needs no retry loop, such as Handle, runs until its node stops.",
	"frees":         "Unlocking, cancelling, draining, closing and deleting work at a limit.",
	"drains":        "Work that was accepted finishes at a limit, which is how a full cluster frees itself.",
	"when-full":     "While a backlog fills the memory, steps succeed or are refused as the row's whenFull says.",
	"leave-soon":    "Leave returns as soon as the work is done.",
	"drain-api":     "A function that runs when Leave begins can use the whole API until it returns.",
	"grace":         "Leave gives a running function half of its time before it interrupts it.",
	"handover":      "After Leave the node has no session, except for those that it has suspended.",
	"leave":         "Leave finishes all its steps within its deadline.",
	"no-refusal":    "No request of a busy service is refused or loses its outcome, however many others are abandoned.",
	"served":        "A request whose client stays succeeds, except during a stall and for 5 s after it.",
	"sheds":         "Likewise, a request that submits to a full queue gets ErrFull before its deadline.",
	"abandoned":     "Seconds after the last request, none of their locks is held or awaited.",
}

var features []feature

// row adds a feature to the matrix.
func row(f feature) { features = append(features, f) }

// promise returns the text of a promise, or "" if the row does not make it.
func (f feature) promise(name string) string { return cmp.Or(f.promises[name], commonPromises[name]) }
