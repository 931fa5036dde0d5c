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

const listedTasks = 25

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
	var page inspect.Page
	var err error
	if id := strings.TrimSpace(text); id != "" && search.From == "" {
		page, err = d.queues.Tasks(ctx, queue, inspect.Search{States: search.States, IDs: []string{id}})
	}
	if len(page.Tasks) == 0 && (err == nil || errors.Is(err, consensus.ErrInvalid)) { // the text is not an ID
		page, err = d.queues.Tasks(ctx, queue, search)
	}
	if err != nil {
		return nil, err
	}
	v := list[inspect.Task]{Next: page.Next}
	for _, t := range page.Tasks {
		t.Failures = nil
		v.Rows = append(v.Rows, r.visibleTask(t))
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
		err = fmt.Errorf("task %s was not redriven: it is not a dead letter, or its unique key is in use", display.Name(a.ID))
	}
	return fmt.Sprintf("Redrove task %s of queue %s", a.ID, a.Name), err
}
