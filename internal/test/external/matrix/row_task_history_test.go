package matrix

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func init() {
	row(feature{
		name:     "task_history",
		packages: []string{"workqueue"},
		workload: useTaskHistory,
		grants:   []node.Role{{Manage: []string{"app/"}}},
		promises: promises{
			"selected": "An action by text changes only its matches.",
			"found":    "A search by error or key finds a finished task.",
			"payload":  "With KeepPayloads, so does a search by payload.",
			"ends":     "From a stored cursor, Ends yields each end once. Only a restore causes a gap.",
		},
	})
}

// A historyReader is what one node has read of its own queue. It survives the node's restarts.
type historyReader struct {
	cursor string
	seen   map[workqueue.TaskID]bool
}

func useTaskHistory(name string) program {
	var mu sync.Mutex
	readers := map[string]*historyReader{}

	return func(p *process) (step, error) {
		q, err := workqueue.Open[string](p.Node, name+"/"+p.Name(), workqueue.Config{KeepPayloads: true})
		if err != nil {
			return nil, err
		}

		mu.Lock()
		defer mu.Unlock()
		if readers[p.Name()] == nil {
			readers[p.Name()] = &historyReader{seen: map[workqueue.TaskID]bool{}}
		}
		reader := readers[p.Name()]

		return func(ctx context.Context, c *call) error {
			id, err := cancelByText(ctx, c, q)
			if err != nil {
				return err
			}
			if err := findCancelled(ctx, c, q, id); err != nil {
				return err
			}
			return reader.readUntil(ctx, c, q, id)
		}, nil
	}
}

// cancelByText submits two tasks, cancels one by its payload and returns its ID. The other one stays.
func cancelByText(ctx context.Context, c *call, q *workqueue.Queue[string]) (workqueue.TaskID, error) {
	text := fmt.Sprintf("order %s;", c.id)
	ids, err := q.SubmitSlice(ctx, []string{"bystander", text}, workqueue.OrderKey(c.id), workqueue.Delay(time.Hour))
	if err != nil {
		return "", err
	}
	if err := pause(ctx, workTime); err != nil {
		return "", err
	}

	count, err := q.CancelAll(ctx, workqueue.Filter{PayloadContains: text}, "refunded "+text)
	c.check("selected", err != nil || count == 1 || c.undone(), "%d tasks were cancelled", count)
	return ids[1], c.frees(err)
}

func findCancelled(ctx context.Context, c *call, q *workqueue.Queue[string], id workqueue.TaskID) error {
	text := fmt.Sprintf("order %s;", c.id)
	for _, search := range []struct {
		promise string
		filter  workqueue.Filter
	}{
		{"found", workqueue.Filter{ErrContains: text}},
		{"found", workqueue.Filter{Key: c.id, States: []string{"cancelled"}}},
		{"payload", workqueue.Filter{PayloadContains: text}},
	} {
		var found []workqueue.TaskID
		for task, err := range q.List(ctx, search.filter) {
			if err != nil {
				return err
			}
			found = append(found, task.ID)
		}

		ok := len(found) == 1 && found[0] == id
		c.check(search.promise, ok || c.undone(), "%+v finds %v instead of %s", search.filter, found, id)
		if !ok {
			return errNotYet // so that a known fault cannot last until the end
		}
	}
	return nil
}

// readUntil continues from the cursor until it gets the end of a task.
func (r *historyReader) readUntil(ctx context.Context, c *call, q *workqueue.Queue[string], id workqueue.TaskID) error {
	for end, err := range q.Ends(ctx, r.cursor) {
		if err != nil && !errors.Is(err, workqueue.ErrGap) {
			return err
		}
		r.cursor = end.Cursor

		if err != nil {
			c.check("ends", end.Missed == -1 && c.rolledBack(0, c.stamp()), "a gap of %d ends", end.Missed)
			if c.undone() {
				return errNotYet
			}
			continue
		}

		c.check("ends", !r.seen[end.Task.ID], "%s was yielded twice", end.Task.ID)
		r.seen[end.Task.ID] = true
		if end.Task.ID == id {
			return nil
		}
	}
	return errors.New("the loop over Ends ended without an error")
}
