// Package horizon gives a search of a queue an end, which producers could otherwise push ahead of it for ever.
package horizon

import (
	"context"
	"math"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
)

// Horizon is the lowest task ID that a search from the oldest task need not reach. The zero value is not read yet.
type Horizon command.TaskID

// none is the horizon of a search that cannot read one, as when its leader is too old or its role may not read.
const none = Horizon(math.MaxUint64)

// Ends reports whether a search is over whose next part would begin at the task next, where 0 is no task. It reads
// the horizon only when a search first needs another part, so that a short one costs no further round trip.
func (h *Horizon) Ends(ctx context.Context, r ask.Reader, queue string, next command.TaskID) bool {
	if next == 0 {
		return true
	}
	if *h == 0 {
		*h = read(ctx, r, queue)
	}
	return next >= command.TaskID(*h)
}

// read returns the ID after that of the newest task.
func read(ctx context.Context, r ask.Reader, queue string) Horizon {
	const everyState = 1<<command.NumStates - 1<<command.StateReady
	search := ask.TaskSearch{Queue: queue, Filter: command.TaskFilter{States: everyState}, Limit: 1, Newest: true}
	newest, err := ask.Tasks(search).From(ctx, r)
	switch {
	case err != nil:
		return none
	case len(newest.Tasks) == 0:
		return 1
	}
	return Horizon(newest.Tasks[0].ID + 1)
}
