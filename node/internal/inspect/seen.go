package inspect

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/command/ask"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/queuehost"
	"github.com/clatter-go/clatter/workqueue"
)

// Seen are the tasks that an operator was shown, or whose number was. They are in the order of their IDs.
// A change that the operator confirms takes no other task, even if others have begun to match since.
type Seen []command.TaskID

// String returns the first ID and the distance to each next one, as in "d1f.1.3". That takes about two bytes a task.
func (s Seen) String() string {
	if len(s) == 0 {
		return ""
	}

	text := []byte(formatID(s[0]))
	for i, id := range s[1:] {
		text = strconv.AppendUint(append(text, '.'), uint64(id-s[i]), 16)
	}
	return string(text)
}

// ParseSeen joins results of [Seen.String]. A task's ID is such a text too.
func ParseSeen(parts []string) (Seen, error) {
	var seen Seen
	for _, part := range parts {
		first, distances, more := strings.Cut(part, ".")
		id, err := parseID(first)
		if err != nil {
			return nil, err
		}
		seen = append(seen, id)
		if !more {
			continue
		}

		for text := range strings.SplitSeq(distances, ".") {
			distance, err := strconv.ParseUint(text, 16, 64)
			if err != nil {
				return nil, invalid("%s is not the distance between two task IDs", display.Quote(text))
			}
			id += command.TaskID(distance)
			seen = append(seen, id)
		}
	}

	slices.Sort(seen)
	return slices.Compact(seen), nil
}

func (s Seen) has(id command.TaskID) bool {
	_, found := slices.BinarySearch(s, id)
	return found
}

// Without returns the tasks that are not among the others.
func (s Seen) Without(others Seen) Seen { return slices.DeleteFunc(slices.Clone(s), others.has) }

// Change changes the tasks of a queue that a filter selects. It returns how many, also with an error.
type Change func(ctx context.Context, queue string, f workqueue.Filter) (int, error)

// Confine returns a change that takes only the seen tasks that still match its filter. It ignores the filter's IDs
// and limit. For a redrive, use [Inspector.RedriveSeen].
func (s Seen) Confine(change Change) Change {
	return func(ctx context.Context, queue string, f workqueue.Filter) (done int, err error) {
		// The newest go first, so that the end of a task does not start or kill a later one that waits for it.
		for _, batch := range slices.Backward(slices.Collect(slices.Chunk(s, maxIDs))) {
			f.IDs, f.Limit = make([]workqueue.TaskID, len(batch)), 0
			for i, id := range batch {
				f.IDs[i] = workqueue.TaskID(formatID(id))
			}

			n, err := change(ctx, queue, f)
			if done += n; err != nil {
				return done, err
			}
		}
		return done, nil
	}
}

// RedriveSeen returns a redrive that takes only the seen tasks that still match its filter.
func (in *Inspector) RedriveSeen(seen Seen) Change {
	confined := *in
	confined.ledger = &seenLedger{Ledger: in.ledger, in: in, seen: seen}
	return confined.Redrive
}

// seenLedger narrows each part of a redrive to a run of matches that were all seen. The redrive cannot name them
// instead, because IDs would also revive tasks past their deadline, and no query shows a deadline.
type seenLedger struct {
	queuehost.Ledger
	in   *Inspector
	seen Seen

	lastRun uint64 // if runs are short, reading far ahead is wasted
}

// minLookahead is the fewest matches that a seenLedger reads at a time.
const minLookahead = 64

func (l *seenLedger) Do(ctx context.Context, op command.Op, body command.Message) (command.Result, error) {
	sweep, ok := body.(*command.Sweep)
	if !ok {
		return l.Ledger.Do(ctx, op, body)
	}

	part := *sweep
	var err error
	part.From, part.Limit, err = l.nextRun(ctx, sweep)
	if err != nil || part.Limit == 0 {
		return command.Result{Body: command.Encode(&command.SweepAnswer{})}, err
	}

	l.lastRun = part.Limit
	if sweep.Limit > 0 {
		part.Limit = min(part.Limit, sweep.Limit)
	}
	return l.Ledger.Do(ctx, op, &part)
}

// nextRun returns the first seen task that a sweep would take, and the number of its matches from there to the next
// that was not seen. That number is 0 if no seen task is left.
func (l *seenLedger) nextRun(ctx context.Context, c *command.Sweep) (first command.TaskID, n uint64, err error) {
	for from := c.From; ; {
		i, _ := slices.BinarySearch(l.seen, from)
		if i == len(l.seen) {
			return 0, 0, nil
		}

		list, err := l.in.read(ctx, ask.Tasks(ask.TaskSearch{
			Queue: c.Queue, Key: c.Key, Filter: c.Filter, From: l.seen[i], Limit: min(minLookahead+2*l.lastRun, MaxPage),
		}))
		if err != nil {
			return 0, 0, err
		}

		for i := range list.Tasks {
			switch id := list.Tasks[i].ID; {
			case l.seen.has(id) && n == 0:
				first, n = id, 1
			case l.seen.has(id):
				n++
			case n > 0:
				return first, n, nil
			}
		}
		if from = list.Next; n > 0 || from == 0 {
			return first, n, nil
		}
	}
}
