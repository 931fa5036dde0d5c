package matrix

import (
	"bytes"
	"context"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// A ballast uses up one hard limit. Its units must make room for any workload when they are
// released. A limit that another tenant cannot occupy has no units: it is lowered and raised again.
type ballast struct {
	units int
	limit int64 // default: what the units use
	add   addUnit
}

type (
	addUnit func(ctx context.Context, n *node.Node, name string) (release, error)
	release func(context.Context) error
)

var ballasts = map[node.Limit]ballast{
	node.LimitMemoryBytes:       {units: 43, limit: 64 << 20, add: addKey(kv.MaxValue)},
	node.LimitSessions:          {units: 100, add: addSession},
	node.LimitWaiters:           {limit: 1, add: addWaiters},
	node.LimitHolds:             {units: 32, add: addHold},
	node.LimitHoldBytes:         {units: 8, add: addHold},
	node.LimitFences:            {units: 8, add: addFence},
	node.LimitFenceRuns:         {units: 8, add: addFenceRun},
	node.LimitKeys:              {units: 200, add: addKey(1)},
	node.LimitKeyBytes:          {units: 2, add: addKey(64 << 10)},
	node.LimitDirectories:       {units: 16, add: addDirectory},
	node.LimitCounters:          {units: 16, add: addCounter},
	node.LimitIDCounters:        {units: 16, add: addIDCounter},
	node.LimitLimiters:          {units: 16, add: addLimiter},
	node.LimitLimiterBuckets:    {units: 32, add: addLimiter},
	node.LimitQueues:            {units: 8, add: addTask(1)},
	node.LimitQueuePendingBytes: {limit: 1, add: addTask(2)},
	node.LimitPendingBytes:      {units: 2, add: addTask(64 << 10)},
	node.LimitUniqueKeys:        {units: 64, add: addTask(1)},
	node.LimitWorkers:           {units: 12, add: addWorker},
	node.LimitSchedules:         {units: 8, add: addSchedule},
	node.LimitBackupBytes:       {limit: 1, add: addRestore},
}

func addKey(size int) addUnit {
	value := make([]byte, size)
	return func(ctx context.Context, n *node.Node, name string) (release, error) {
		_, err := n.KV("").Put(ctx, name, value)
		return func(ctx context.Context) error { return errOf(n.KV("").Delete(ctx, name)) }, err
	}
}

func addSession(ctx context.Context, n *node.Node, _ string) (release, error) {
	s, err := n.Session(ctx, time.Hour)
	return s.Close, err
}

func addWaiters(ctx context.Context, n *node.Node, name string) (release, error) {
	return nil, together(3, func(int) error {
		return n.Mutex(name).Do(ctx, func(ctx context.Context, _ *lock.Hold) error { return pause(ctx, 10*time.Millisecond) })
	})
}

func addHold(ctx context.Context, n *node.Node, name string) (release, error) {
	h, err := n.Mutex(name).Lock(ctx, lock.WithOwner(strings.Repeat("x", 1000)))
	return h.Unlock, err
}

func addFence(ctx context.Context, n *node.Node, name string) (release, error) {
	return func(ctx context.Context) error { return lock.DeleteFence(ctx, n.Fence(), name) }, n.Fence().Admit(ctx, name, 1)
}

func addFenceRun(ctx context.Context, n *node.Node, name string) (release, error) {
	return keepCalling(ctx, func(ctx context.Context) error {
		return n.Fence().Run(ctx, name, 1, func(ctx context.Context) error { return pause(ctx, time.Hour) })
	})
}

func addDirectory(ctx context.Context, n *node.Node, name string) (release, error) {
	_, err := n.KV("").Append(ctx, name, nil)
	return func(ctx context.Context) error { return n.KV("").DeleteSequence(ctx, name) }, err
}

func addCounter(ctx context.Context, n *node.Node, name string) (release, error) {
	return n.Counter(name).Delete, errOf(n.Counter(name).Add(ctx, 1))
}

func addIDCounter(ctx context.Context, n *node.Node, name string) (release, error) {
	return n.Counter(name).Delete, errOf(n.Counter(name).Next(ctx))
}

func addLimiter(ctx context.Context, n *node.Node, name string) (release, error) {
	l := n.Limiter(name, limit.Limit{Rate: 1, Per: time.Hour, Mode: limit.Strict})
	return l.Delete, errOf(l.Allow(ctx, "key", 1))
}

// inQueue returns a unit that is added to a queue of its own.
func inQueue(add func(context.Context, *workqueue.Queue[[]byte]) (release, error)) addUnit {
	return func(ctx context.Context, n *node.Node, name string) (release, error) {
		q, err := workqueue.Open[[]byte](n, name, workqueue.Config{})
		if err != nil {
			return nil, err
		}
		return add(ctx, q)
	}
}

func addTask(size int) addUnit {
	return inQueue(func(ctx context.Context, q *workqueue.Queue[[]byte]) (release, error) {
		_, err := q.Submit(ctx, make([]byte, size), workqueue.Unique("key", 0))
		return func(ctx context.Context) error { return q.Delete(ctx, workqueue.DeleteOptions{Force: true}) }, err
	})
}

var addWorker = inQueue(func(ctx context.Context, q *workqueue.Queue[[]byte]) (release, error) {
	return keepCalling(ctx, func(ctx context.Context) error {
		return q.Handle(ctx, func(context.Context, *workqueue.Task[[]byte]) error { return nil }, workqueue.Workers{N: 1})
	})
})

var addSchedule = inQueue(func(ctx context.Context, q *workqueue.Queue[[]byte]) (release, error) {
	err := q.Cron(ctx, "daily", workqueue.Every(24*time.Hour), func(time.Time) []byte { return nil }, workqueue.RunOnce)
	return func(ctx context.Context) error { return q.RemoveCron(ctx, "daily") }, err
})

func addRestore(ctx context.Context, n *node.Node, _ string) (release, error) {
	var backup bytes.Buffer
	if err := n.Admin().Snapshot(ctx, &backup); err != nil {
		return nil, err
	}
	return nil, n.Admin().Restore(ctx, &backup)
}

// keepCalling runs f until it is released, or returns its error if it fails at once.
func keepCalling(ctx context.Context, f func(context.Context) error) (release, error) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	select {
	case err := <-done:
		cancel()
		return nil, err
	case <-time.After(50 * time.Millisecond):
		return func(context.Context) error {
			cancel()
			return except(<-done, context.Canceled)
		}, nil
	}
}
