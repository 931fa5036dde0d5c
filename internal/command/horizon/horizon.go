// Package horizon gives a search of a queue an end, which producers could otherwise push ahead of it for ever.
package horizon

import (
	"math"

	"github.com/clatter-go/clatter/internal/command"
)

// Ask sends a query to the cluster.
type Ask func(*command.Query) (command.Result, error)

// Horizon is the lowest task ID that a search from the oldest task need not reach. The zero value is not read yet.
type Horizon command.TaskID

// none is the horizon of a search that cannot read one, as when its leader is too old or its role may not read.
const none = Horizon(math.MaxUint64)

// Ends reports whether a search is over whose next part would begin at the task next, where 0 is no task. It reads
// the horizon only when a search first needs another part, so that a short one costs no further round trip.
func (h *Horizon) Ends(ask Ask, queue string, next command.TaskID) bool {
	if next == 0 {
		return true
	}
	if *h == 0 {
		*h = read(ask, queue)
	}
	return next >= command.TaskID(*h)
}

// read returns the ID after that of the newest task.
func read(ask Ask, queue string) Horizon {
	const everyState = 1<<command.NumStates - 1<<command.StateReady
	res, err := ask(&command.Query{
		Kind: command.QueryNewestTasks, Name: queue, Limit: 1, Filter: command.TaskFilter{States: everyState},
		N: 1, // without the payload
	})

	var newest command.TaskList
	switch {
	case err != nil || res.Code != command.OK || command.Decode(res.Body, &newest) != nil:
		return none
	case len(newest.Tasks) == 0:
		return 1
	}
	return Horizon(newest.Tasks[0].ID + 1)
}
