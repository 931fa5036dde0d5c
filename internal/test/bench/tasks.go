package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

const (
	submitters = 64 // in all processes
	handlers   = 64 // in each process
)

var payload = []byte(strings.Repeat("0123456789", 10)) // text, so that JSON does not widen it

// durableTasks measures how many tasks a second go from a submit to their handler, and the
// latency of a submit. A system that accepts tasks faster than it finishes them would build any backlog
// in a fixed time. So the passes have a fixed number of tasks, and two passes of warm-up find the number
// that lasts about -time. A pass that turns out much shorter is repeated with more.
func durableTasks(ctx context.Context, b *bench) error {
	d, err := b.deploy(ctx, layout{})
	if err != nil {
		return err
	}
	// One at a time, because the first creates the tables.
	for _, a := range d.apps {
		if _, err := ask[None](ctx, a, "Work", None{}, 0); err != nil {
			return err
		}
	}
	const warmUps, mostPasses = 2, 5
	for pass, tasks := 1, 8*submitters; ; pass++ {
		l, handling, err := b.taskPass(ctx, d, tasks)
		if err != nil {
			return err
		}
		if (pass > warmUps && handling >= b.Settings.Time*2/3) || pass == mostPasses {
			return b.reportLoad(l, fmt.Sprintf("(%d tasks in %.1f s)", l.Operations, float64(l.Operations)/l.rate))
		}
		length := b.Settings.Time
		if pass < warmUps {
			length /= 4
		}
		tasks = max(submitters, int(float64(l.Operations)*length.Seconds()/handling.Seconds()))
	}
}

// taskPass runs from the first submit until the store says that no task is unfinished. handling is
// the part of that until the last handler ran. The rate counts only that part, because a store that
// records ends by a timer would otherwise look slow in a short pass.
func (b *bench) taskPass(ctx context.Context, d *deployment, tasks int) (l load, handling time.Duration, err error) {
	shares, began := spread("", submitters, len(d.apps)), time.Now()
	tallies, err := askAll[Tally](ctx, d.apps, "Submit", func(i int) Submits {
		callers := len(shares[i].Callers)
		return Submits{Callers: callers, Tasks: tasks * callers / submitters, Profile: b.profilePath(fmt.Sprint("-", i))}
	}, 4*b.Settings.Time)
	if err != nil {
		return load{}, 0, err
	}

	l.Tally = sum(tallies)
	unhandled := l.Operations

	// The store is left alone until the handlers are done, because the question costs some more than others.
	for deadline := time.Now().Add(patience + 4*b.Settings.Time); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		finished := false
		if unhandled <= 0 {
			if finished, err = ask[bool](ctx, d.apps[0], "Finished", None{}, 0); err != nil {
				return load{}, 0, err
			}
		}

		handled, err := askAll[int](ctx, d.apps, "Handled", nothing, 0)
		for _, n := range handled {
			unhandled -= n
		}
		if unhandled == 0 && handling == 0 {
			handling = time.Since(began)
			l.rate = float64(l.Operations) / handling.Seconds()
		}

		if err == nil && unhandled < 0 {
			err = fmt.Errorf("%d tasks ran twice", -unhandled)
		}
		if err != nil || finished {
			return l, handling, err
		}
	}

	return load{}, 0, fmt.Errorf("the tasks did not finish, and %d of %d were not handled", unhandled, l.Operations)
}

// taskCounter is the queue of an application process, and what its handlers did.
type taskCounter struct {
	queue   taskQueue
	handled atomic.Int64
}

// Work opens the queue and starts the handlers.
func (a *app) Work(None, *None) (err error) {
	w, ok := a.member.(worker)
	if !ok {
		return errors.New("the system has no tasks")
	}
	a.tasks.queue, err = w.work(a.ctx, func() { a.tasks.handled.Add(1) })
	return err
}

// Submits is the part of a pass that one process submits.
type Submits struct {
	Callers, Tasks int
	Profile        string
}

// Submit submits the tasks singly. Each caller waits for its answer.
func (a *app) Submit(s Submits, t *Tally) error {
	stopProfile, err := profile(s.Profile)
	if err != nil {
		return err
	}
	t.Operations, t.Latencies = s.Tasks, make([]time.Duration, s.Tasks)
	var taken atomic.Int64
	err = parallel(s.Callers, s.Callers, func(int) error {
		ctx, cancel := context.WithCancel(a.ctx) // as in Window.run
		defer cancel()
		for i := int(taken.Add(1)) - 1; i < s.Tasks; i = int(taken.Add(1)) - 1 {
			began := time.Now()
			if err := a.tasks.queue.submit(ctx); err != nil {
				return err
			}
			t.Latencies[i] = time.Since(began)
		}
		return nil
	})
	return errors.Join(err, stopProfile())
}

// Handled returns how many tasks this process has handled since the last call.
func (a *app) Handled(_ None, n *int) error {
	*n = int(a.tasks.handled.Swap(0))
	return nil
}

// Finished asks the store whether all tasks have ended.
func (a *app) Finished(_ None, finished *bool) (err error) {
	*finished, err = a.tasks.queue.finished(a.ctx)
	return err
}
