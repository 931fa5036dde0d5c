package matrix

import (
	"github.com/clatter-go/clatter/node"
)

// A condition is a column: something that happens to a cluster while a workload runs.
type condition struct {
	name      string
	allVote   bool // by default only core votes, which is cheaper
	late      bool // the hosts at home have a load, which run sets
	configure func(*cell, *node.Config)

	// run starts the cluster and the workload, and returns when the condition has ended.
	run func(*cell)

	// earlier runs before run, in a bubble of its own. The clock starts over in between.
	earlier func(*cell)
}

var conditions []condition

// column adds a condition to the matrix.
func column(c condition) { conditions = append(conditions, c) }
