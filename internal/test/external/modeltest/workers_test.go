package modeltest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/workqueue"
)

// worker is one Handle call, or its equivalent for another kind.
type worker struct {
	kind   workerKind
	node   int
	queue  *queue
	handle *workqueue.Queue[int]
	pool   *workqueue.Pool // nil unless it shares its workers
}

func (m *model) startWorkers(i int) {
	ctx, stop := context.WithCancel(m.t.Context())
	m.stops[i] = stop
	n, pool := m.cluster.Node(i), workqueue.NewPool(m.plan.poolSize)
	for _, q := range m.queues {
		h, err := workqueue.Open[int](n, q.name, q.config)
		require.NoError(m.t, err)
		q.handles[i] = h
		w := &worker{kind: q.kinds[i], node: i, queue: q, handle: h}
		workers := q.workers
		if q.pooled(i) {
			w.pool, workers.Pool = pool, pool
		} else {
			workers.Pool, workers.Weight, workers.Priority = nil, 0, 0
		}
		switch w.kind {
		case single:
			m.workers.Go(func() { m.stopped(ctx, h.Handle(ctx, m.handler(w), workers)) })
		case batch:
			m.workers.Go(func() { m.stopped(ctx, h.HandleBatch(ctx, m.batchHandler(w), q.batch, workers)) })
		case reserved:
			for range q.workers.N {
				m.workers.Go(func() { m.stopped(ctx, m.reserveLoop(ctx, w)) })
			}
		case viaAPI:
			client := newAPIClient(m.t, n)
			m.workers.Go(func() { m.serveAPI(ctx, w, client) })
		}
	}
}

func (m *model) stopped(ctx context.Context, err error) {
	defer m.lock()()
	m.check(ctx.Err() != nil || errors.Is(err, consensus.ErrClosed), "a worker runs until it is stopped", nil, err)
}

type marked struct{}

func markContext(next workqueue.Run) workqueue.Run {
	return func(ctx context.Context, t workqueue.TaskInfo) error {
		return next(context.WithValue(ctx, marked{}, t.ID), t)
	}
}

func (m *model) handler(w *worker) workqueue.Handler[int] {
	return func(ctx context.Context, t *workqueue.Task[int]) error {
		err := m.attempt(ctx, w, t)
		if errors.Is(err, errPanic) {
			panic(err)
		}
		return err
	}
}

func (m *model) batchHandler(w *worker) workqueue.BatchHandler[int] {
	var calls atomic.Int32
	return func(_ context.Context, tasks []*workqueue.BatchTask[int]) error {
		overlaps := calls.Add(1) > 1
		defer calls.Add(-1)
		m.deliver(tasks)
		var wg sync.WaitGroup
		for _, t := range tasks {
			wg.Go(func() { t.SetOutcome(m.attempt(t.Context(), w, t.Task)) })
		}
		wg.Wait()
		defer m.lock()()
		for _, x := range m.tasks {
			inBatch := func(t *workqueue.BatchTask[int]) bool { return t.ID == x.id }
			if x.queue == w.queue && slices.ContainsFunc(tasks, inBatch) {
				m.reportDelay(x)
			}
		}

		m.check(len(tasks) > 0 && len(tasks) <= w.queue.batch.Size, "Batch.Size", nil, len(tasks))
		m.check(!overlaps || w.queue.workers.N > 1, "a Workers.N of 1 is strict", nil)
		return nil
	}
}

// deliver records that the tasks have reached a handler together. Their attempts then begin in any order.
func (m *model) deliver(tasks []*workqueue.BatchTask[int]) {
	defer m.lock()()
	for _, t := range tasks {
		if t.Payload >= 0 && m.works[t.Payload].task != nil {
			m.works[t.Payload].task.delivered = true
		}
	}
}

func (m *model) reserveLoop(ctx context.Context, w *worker) error {
	for ctx.Err() == nil {
		// Waits that end race with the arrival of tasks.
		const wait = 1700 * time.Millisecond
		began := time.Now()
		waiting, cancel := context.WithTimeout(ctx, wait)
		r, err := w.handle.Reserve(waiting, timeout)
		cancel()
		if took := time.Since(began); took > wait+time.Second {
			unlock := m.lock()
			m.check(false, "Reserve returns when its context ends", nil, took)
			unlock()
		}
		if errors.Is(err, context.DeadlineExceeded) {
			continue
		} else if err != nil {
			return err
		}
		outcome := m.attempt(r.Context(), w, r.Task)
		settling, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		if outcome == nil {
			err = r.Ack(settling)
		} else {
			err = r.Nack(settling, outcome)
		}
		cancel()
		m.settled(r.Task, outcome == nil, err)
	}
	return nil
}

// settled records the answer to the end of a reservation.
func (m *model) settled(t *workqueue.Task[int], success bool, err error) {
	defer m.lock()()
	m.logf("settle %s: %v", t.ID, err)
	if t.Payload < 0 {
		return
	}
	w := m.works[t.Payload]
	w.confirmed = w.confirmed || success && err == nil
	if err != nil {
		w.doubts++
	}
}
