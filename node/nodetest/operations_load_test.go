package nodetest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	callLimit = 5 * time.Second  // longer than an election, and shorter than any repair of a lost quorum
	expiry    = 13 * time.Second // after a crash, until the node's sessions have expired
)

// workload is what the services on all nodes have been told.
type workload struct {
	t        *testing.T
	calmFrom atomic.Int64 // Unix ns from which no crash has an effect
	holders  atomic.Int32

	mu    sync.Mutex // guards what follows
	keys  []string
	tasks map[workqueue.TaskID]time.Time // when it was submitted
	next  int
}

// service is the application on one node.
type service struct {
	stop     context.CancelFunc // it takes no more requests
	requests sync.WaitGroup
	worker   sync.WaitGroup
	killed   atomic.Bool
}

func (w *workload) calmSince(at time.Time) bool { return at.UnixNano() >= w.calmFrom.Load() }

func (w *workload) queue(n *node.Node) *workqueue.Queue[time.Duration] {
	q, err := workqueue.Open[time.Duration](n, "jobs", workqueue.Config{})
	require.NoError(w.t, err)
	return q
}

func (w *workload) serve(n *node.Node) *service {
	s, q := &service{}, w.queue(n)
	var ctx context.Context
	ctx, s.stop = context.WithCancel(w.t.Context())
	s.worker.Go(func() { _ = q.Handle(w.t.Context(), w.handle, workqueue.Workers{N: 4, Drain: time.Second}) })
	s.requests.Go(func() {
		for ctx.Err() == nil {
			if err := w.request(n, q); err != nil && !s.killed.Load() {
				w.t.Errorf("%s: a call on %s failed: %v", time.Now().Format("04:05.000"), n.Name(), err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(700 * time.Millisecond):
			}
		}
	})
	return s
}

func (w *workload) handle(ctx context.Context, task *workqueue.Task[time.Duration]) error {
	w.mu.Lock()
	submitted, known := w.tasks[task.ID]
	w.mu.Unlock()
	if task.Attempt > 1 && known && w.calmSince(submitted) {
		w.t.Errorf("task %s is at attempt %d, and no node has crashed since its submit", task.ID, task.Attempt)
	}
	if task.Attempt > 1 {
		if err := task.Checkpoint(task.Attempt); err != nil {
			return err
		}
	}
	select {
	case <-time.After(task.Payload):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// request writes a key and submits a task. Some requests take a lock, or submit a task that
// outlasts Drain.
func (w *workload) request(n *node.Node, q *workqueue.Queue[time.Duration]) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), callLimit)
	defer cancel()
	w.mu.Lock()
	w.next++
	turn := w.next
	w.mu.Unlock()
	key := fmt.Sprint(turn)
	if _, err := n.KV("load/").Put(ctx, key, nil); err != nil {
		return err
	}
	takes := 50 * time.Millisecond
	if turn%7 == 0 {
		takes = 3 * time.Second
	}
	began := time.Now()
	id, err := q.Submit(ctx, takes)
	w.mu.Lock()
	w.keys = append(w.keys, key)
	if err == nil {
		w.tasks[id] = began
	}
	w.mu.Unlock()
	if err != nil || turn%3 != 0 {
		return err
	}
	err = n.Mutex("load").Do(ctx, func(held context.Context, _ *lock.Hold) error {
		defer w.holders.Add(-1)
		if w.holders.Add(1) > 1 {
			w.t.Error("the lock has two holders")
		}
		select {
		case <-held.Done():
		case <-time.After(time.Millisecond):
		}
		return nil
	})
	if !w.calmSince(began) {
		return nil // a node that crashed may hold the lock until its session expires
	}
	return err
}

// verify checks that nothing acknowledged is lost. No requests run.
func (w *workload) verify(n *node.Node) {
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Minute)
	defer cancel()
	require.NotEmpty(w.t, w.tasks)
	for _, key := range w.keys {
		_, err := n.KV("load/").Get(ctx, key)
		require.NoError(w.t, err, "key %s", key)
	}
	q := w.queue(n)
	for id := range w.tasks {
		result, err := q.Wait(ctx, id)
		require.NoError(w.t, err, "task %s", id)
		require.EqualValues(w.t, "done", result.State, "task %s: %s", id, result.Err)
	}
}
