package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/inspect"
)

// maxKeyedQueues is how many queues are asked for their keys, since each takes a query.
const maxKeyedQueues = 50

// readFairKeys reads the largest keys of the queues that have the most throttled tasks, and then the most others.
func (d *Doctor) readFairKeys(ctx context.Context, e *examination) error {
	held := func(q node.QueueReport) int { return q.Ready + q.Scheduled + q.Waiting + q.Retry + q.Dead }
	queues := slices.DeleteFunc(slices.Clone(e.State.Queues.First), func(q node.QueueReport) bool { return held(q) == 0 })
	slices.SortStableFunc(queues, func(a, b node.QueueReport) int {
		return cmp.Or(cmp.Compare(b.Throttled, a.Throttled), cmp.Compare(held(b), held(a)))
	})

	in := inspect.New(d.node)
	e.fairKeys = map[string][]inspect.FairKey{}
	for _, q := range queues[:min(len(queues), maxKeyedQueues)] {
		if list, err := in.FairKeys(ctx, q.Name); err == nil { // the queue may have been deleted, or this node may not read it
			e.fairKeys[q.Name] = list.Keys
		}
	}
	return context.Cause(ctx)
}

// checkFairKeys reports the keys of a queue that need an operator. A pause that ends and a rate need none.
func (e *examination) checkFairKeys(queue string) {
	var paused, full []inspect.FairKey
	for _, k := range e.fairKeys[queue] {
		if k.PausedIndefinitely() && k.Unstarted > 0 {
			paused = append(paused, k)
		}
		if k.Full {
			full = append(full, k)
		}
	}

	if len(paused) > 0 {
		k := paused[0]
		e.reportOn(queue, Note, "key_paused",
			"Run "+keyCommand("queues resume", queue, k.Key)+" when it should continue."+keyListAdvice(queue, paused),
			"Queue %s has its fair key %s paused indefinitely, with %s.%s",
			display.Quote(queue), display.Quote(k.Key), display.Count(k.Unstarted, "unstarted task"), otherKeys(paused))
	}

	if len(full) > 0 {
		k := full[0]
		action := keyCommand("queues show", queue, k.Key) + " has its limits. Resume the key if it is paused, add workers, " +
			"or raise a limit as 'clatter queues set --help' describes."
		if k.Dead > 0 {
			action += " Its dead tasks take memory too: " + keyCommand("tasks list --state dead", queue, k.Key) + " lists them."
		}
		e.reportOn(queue, Warning, "key_full", action+keyListAdvice(queue, full),
			"Queue %s refuses submits for its fair key %s, which is at its MaxReadyPerKey or its share of a limit.%s",
			display.Quote(queue), display.Quote(k.Key), otherKeys(full))
	}
}

// otherKeys returns a sentence on the keys after the first, which a finding names.
func otherKeys(keys []inspect.FairKey) string {
	if len(keys) == 1 {
		return ""
	}
	return fmt.Sprintf(" The same holds for %s.", display.Count(len(keys)-1, "other key"))
}

func keyListAdvice(queue string, keys []inspect.FairKey) string {
	if len(keys) == 1 {
		return ""
	}
	return " " + Command("queues keys", queue) + " lists the other keys."
}
