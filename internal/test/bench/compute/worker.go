package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/test/bench/child"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	pools  = "pools" // the mode without a node
	batch  = 4096    // tasks of one SubmitAll
	settle = time.Second
	poll   = 10 * time.Millisecond
)

var modes = map[string]workqueue.Mode{"durable": workqueue.Durable, "volatile": workqueue.Volatile}

// order describes a measurement. A process gets it three times, and reports after each: to prepare,
// to begin, and to count its attempts.
type order struct {
	Process        int
	Port           int
	Dir            string
	Mode, Workload string
	Workers        int
	Total          time.Duration // of all tasks
	Ideal          time.Duration // the least that they can take
	Processor      processor
	Verbose        bool
}

type report struct {
	Took      time.Duration
	Started   []int // the numbers of the tasks, once for each attempt
	Cancelled int
}

// worker is one of the processes.
type worker struct {
	order
	tasks []task
	queue *workqueue.Queue[task]

	mu       sync.Mutex // guards attempts
	attempts report
}

func work(ctx context.Context) error {
	orders := child.Orders[order]()
	w := &worker{order: <-orders}
	w.tasks = tasksOf(w.Workload, w.Total)

	run := w.runPool
	if w.Mode == pools {
		w.tasks = shareOf(w.tasks, w.Process)
	} else {
		if err := w.join(ctx); err != nil {
			return err
		}
		run = w.runQueue
	}
	if err := child.Report(report{}); err != nil {
		return err
	}

	<-orders
	began := time.Now()
	if err := run(ctx); err != nil {
		return err
	}
	if err := child.Report(report{Took: time.Since(began)}); err != nil {
		return err
	}

	<-orders
	w.mu.Lock()
	defer w.mu.Unlock()
	err := child.Report(w.attempts)
	<-orders // until the parent has all reports
	return err
}

func (w *worker) attempt(ctx context.Context, t task) error {
	w.mu.Lock()
	w.attempts.Started = append(w.attempts.Started, t.Number)
	w.mu.Unlock()
	w.Processor.compute(t.Length)
	err := ctx.Err()
	if err != nil {
		w.mu.Lock()
		w.attempts.Cancelled++
		w.mu.Unlock()
	}
	return err
}

func (w *worker) runPool(ctx context.Context) error {
	var next atomic.Int64
	var pool sync.WaitGroup
	for range poolSize(w.Workers) {
		pool.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(w.tasks); i = int(next.Add(1)) - 1 {
				_ = w.attempt(ctx, w.tasks[i]) // nothing ends ctx
			}
		})
	}
	pool.Wait()
	return nil
}

// join starts a node and its workers, which wait for tasks.
func (w *worker) join(ctx context.Context) error {
	logs := io.Discard
	if w.Verbose {
		logs = os.Stderr
	}

	name := nameOf(w.Process)
	cfg := node.Config{Name: name, Dir: filepath.Join(w.Dir, name), Expect: processes, Logger: slog.New(slog.NewTextHandler(logs, nil)).With("at", name)}
	for i := range processes {
		cfg.Join = append(cfg.Join, fmt.Sprint("127.0.0.1:", w.Port+i))
	}
	cfg.Listen = cfg.Join[w.Process]

	n, err := node.Start(ctx, cfg)
	if err != nil {
		return err
	}
	if err := n.Ready(ctx); err != nil {
		return err
	}

	if w.queue, err = workqueue.Open[task](n, "compute", workqueue.Config{Mode: modes[w.Mode]}); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		ended <- w.queue.Handle(ctx, func(ctx context.Context, t *workqueue.Task[task]) error {
			return w.attempt(ctx, t.Payload)
		}, workqueue.Workers{N: w.Workers})
	}()

	select {
	case err := <-ended:
		return errors.Join(errors.New("the workers have stopped"), err)
	case <-time.After(settle):
		return nil
	}
}

// runQueue has the first process submit all tasks, and wait until the queue counts them as done.
func (w *worker) runQueue(ctx context.Context) error {
	if w.Process != 0 {
		return nil
	}
	soonest := time.After(w.Ideal)
	for part := range slices.Chunk(w.tasks, batch) {
		_, err := w.queue.SubmitAll(ctx, func(yield func(task, []workqueue.TaskOption) bool) {
			for _, t := range part {
				if !yield(t, nil) {
					return
				}
			}
		})
		if err != nil {
			return err
		}
	}
	for <-soonest; ; time.Sleep(poll) {
		if s, err := w.queue.Stats(ctx); err != nil || s.Succeeded+s.Failed >= len(w.tasks) {
			return err
		}
	}
}
