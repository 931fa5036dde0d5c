package ui

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/inspect"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	listedTasks        = 25
	listedPayloadBytes = 200
)

type tasksView struct {
	list[taskView]
	Newest bool `json:"newest"`
}

func (r request) visibleTask(t inspect.Task) inspect.Task {
	if r.readValues {
		return t
	}
	return t.Redacted()
}

// tasks searches a queue by state, and by a text that is a task's ID or one of its keys.
func (d *dashboard) tasks(ctx context.Context, r request) (any, error) {
	if err := d.needLeader(ctx, "tasks"); err != nil {
		return nil, err
	}
	queue, text := r.Get("queue"), r.Get("text")
	search := inspect.Search{States: r.Values["state"], Key: text, From: r.Get("after"), Limit: listedTasks}
	search.Newest, search.Payloads = r.Get("order") == "newest", r.readValues
	var page inspect.Page
	var err error
	if id := strings.TrimSpace(text); id != "" && search.From == "" {
		page, err = d.queues.Tasks(ctx, queue, inspect.Search{States: search.States, IDs: []string{id}, Payloads: search.Payloads})
	}
	if len(page.Tasks) == 0 && (err == nil || errors.Is(err, consensus.ErrInvalid)) { // the text is not an ID
		page, err = d.queues.Tasks(ctx, queue, search)
	}
	if search.Newest && errors.Is(err, consensus.ErrVersion) { // an upgrade is under way
		search.Newest = false
		page, err = d.queues.Tasks(ctx, queue, search)
	}
	if err != nil {
		return nil, err
	}
	v := tasksView{list[taskView]{Next: page.Next}, search.Newest}
	for _, t := range page.Tasks {
		t.Failures = nil
		row := taskView{Task: r.visibleTask(t)}
		if payload := row.Task.Payload; payload != nil {
			row.Payload = truncated("json", string(payload), listedPayloadBytes)
		}
		v.Rows = append(v.Rows, row)
	}
	return v, nil
}

type taskView struct {
	inspect.Task
	Payload *value `json:"payload,omitempty"`
	Result  *value `json:"result,omitempty"`
}

func (d *dashboard) task(ctx context.Context, r request) (any, error) {
	if err := d.needLeader(ctx, "the task"); err != nil {
		return nil, err
	}
	t, err := d.queues.Task(ctx, r.Get("queue"), r.Get("id"))
	if err != nil {
		return nil, err
	}
	t = r.visibleTask(t)
	return taskView{t, jsonValue(t.Payload, maxValueBytes), jsonValue(t.Result, maxValueBytes)}, nil
}

func (d *dashboard) runTask(ctx context.Context, a arguments) (string, error) {
	return fmt.Sprintf("Made task %s of queue %s ready", a.ID, a.Name), d.queues.RunNow(ctx, a.Name, a.ID)
}

func (d *dashboard) cancelTask(ctx context.Context, a arguments) (string, error) {
	return fmt.Sprintf("Cancelled task %s of queue %s", a.ID, a.Name), d.queues.Cancel(ctx, a.Name, a.ID, a.reason())
}

func (d *dashboard) redriveTask(ctx context.Context, a arguments) (string, error) {
	n, err := d.queues.Redrive(ctx, a.Name, workqueue.Filter{IDs: []workqueue.TaskID{workqueue.TaskID(a.ID)}})
	if err == nil && n == 0 {
		err = fmt.Errorf("task %s was not redriven: it is not a dead letter, %s", display.Name(a.ID), inspect.StaysDead)
	}
	return withRedriveNote(fmt.Sprintf("Redrove task %s of queue %s", a.ID, a.Name), a.Name), err
}

// withRedriveNote adds to the result of a redrive in a saga's queue how to continue the runs.
func withRedriveNote(message, queue string) string {
	if note := inspect.RedriveNote(queue); note != "" {
		return message + ". " + note
	}
	return message
}

// taskSelection names tasks by ID, or else by a state and an optional key.
type taskSelection struct {
	IDs   []workqueue.TaskID `json:"ids"`
	State string             `json:"state"`
	Key   string             `json:"key"`
}

// changeTasks applies a change to the selected tasks. skipped says why it may leave some out.
func changeTasks(ctx context.Context, a arguments, verb, skipped string, change func(context.Context, string, workqueue.Filter) (int, error)) (string, error) {
	f := workqueue.Filter{IDs: a.Tasks.IDs, States: inspect.States, Key: a.Tasks.Key}
	if a.Tasks.State != "" {
		f.States = []string{a.Tasks.State}
	} else if len(f.IDs) == 0 {
		return "", fmt.Errorf("%w: select tasks by ID or by state", consensus.ErrInvalid)
	}
	n, err := change(ctx, a.Name, f)
	message, err := bulkResult(verb, n, "task", a.Name, err)
	if n < len(f.IDs) {
		message += fmt.Sprintf(". Skipped %d: %s", len(f.IDs)-n, skipped)
	}
	return message, err
}

func (d *dashboard) runTasks(ctx context.Context, a arguments) (string, error) {
	return changeTasks(ctx, a, "Ended the delay of", "running or finished", d.queues.RunAllNow)
}

func (d *dashboard) cancelTasks(ctx context.Context, a arguments) (string, error) {
	return changeTasks(ctx, a, "Cancelled", "finished", func(ctx context.Context, queue string, f workqueue.Filter) (int, error) {
		return d.queues.CancelAll(ctx, queue, f, a.reason())
	})
}

func (d *dashboard) redriveTasks(ctx context.Context, a arguments) (string, error) {
	message, err := changeTasks(ctx, a, "Redrove", "not dead, "+inspect.StaysDead, d.queues.Redrive)
	return withRedriveNote(message, a.Name), err
}

func (d *dashboard) deleteTasks(ctx context.Context, a arguments) (string, error) {
	return changeTasks(ctx, a, "Deleted", "running or gone", d.queues.Purge)
}
