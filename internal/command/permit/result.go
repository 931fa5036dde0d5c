package permit

import "github.com/clatter-go/clatter/internal/command"

// Hidden replaces a name that the receiver of an answer or a log must not learn.
const Hidden = "(hidden)"

// Redact returns r without the names that are not visible to its receiver. Only a deadlock has names
// that its request did not: the locks, elections and semaphores of the cycle. A hidden one also loses
// the labels, values and tokens of its waiter and holder. r itself is not changed.
func Redact(r *command.Result, visible func(name string) bool) *command.Result {
	if r.Code != command.Deadlock {
		return r
	}
	var cycle command.Cycle
	if command.Decode(r.Body, &cycle) != nil {
		return &command.Result{Code: r.Code}
	}
	for i, e := range cycle.Edges {
		if i > 0 && !visible(e.Lock) { // the first is the one that was asked for
			cycle.Edges[i] = command.Edge{Lock: Hidden, Waiter: command.Owner{Node: e.Waiter.Node}, Holder: command.Owner{Node: e.Holder.Node}}
		}
	}
	redacted := *r
	redacted.Body = command.Encode(&cycle)
	return &redacted
}
