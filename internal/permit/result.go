package permit

import "github.com/clatter-go/clatter/internal/machine"

// Hidden replaces a name that the receiver of an answer or a log must not learn.
const Hidden = "(hidden)"

// Redact returns r without the names that are not visible to its receiver. Only a deadlock has names
// that its request did not: the locks, elections and semaphores of the cycle. A hidden one also loses
// the labels, values and tokens of its waiter and holder. r itself is not changed.
func Redact(r *machine.Result, visible func(name string) bool) *machine.Result {
	if r.Code != machine.Deadlock {
		return r
	}
	var cycle machine.Cycle
	if machine.Decode(r.Body, &cycle) != nil {
		return &machine.Result{Code: r.Code}
	}
	for i, e := range cycle.Edges {
		if i > 0 && !visible(e.Lock) { // the first is the one that was asked for
			cycle.Edges[i] = machine.Edge{Lock: Hidden, Waiter: machine.Owner{Node: e.Waiter.Node}, Holder: machine.Owner{Node: e.Holder.Node}}
		}
	}
	redacted := *r
	redacted.Body = machine.Encode(&cycle)
	return &redacted
}
