package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

const (
	childBytes = 10_000

	learnedLine   = "will wait for room"
	repeatingLine = "children are being repeated"
)

type (
	bytesQueue   = workqueue.Queue[[]byte]
	bytesHandler = workqueue.Handler[[]byte]
)

// loopRig is one voter with the lowest memory_bytes. Keys take most of it, so that few tasks fill the rest.
type loopRig struct {
	*nodetest.Cluster
	t             *testing.T
	log           logtest.Buffer
	parents, mail *bytesQueue

	mu       sync.Mutex
	children map[string]bool
	repeats  int
}

// withLoopRig runs a test on a cluster whose further nodes are clients.
func withLoopRig(t *testing.T, nodes int, test func(t *testing.T, r *loopRig)) {
	testsize.Large(t)
	synctest.Test(t, func(t *testing.T) {
		r := &loopRig{t: t, children: map[string]bool{}}
		r.Cluster = nodetest.New(t, nodes, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Join, cfg.Expect, cfg.NonVoter, cfg.Pace = cfg.Join[:1], 1-min(i, 1), i > 0, node.WAN
			cfg.Logger = slog.New(slog.NewTextHandler(&r.log, nil))
		}))
		for i := range 40 {
			_, err := r.Node(0).KV("ballast/").Put(t.Context(), fmt.Sprint(i), make([]byte, 1<<20))
			require.NoError(t, err)
		}
		require.NoError(t, r.Node(0).Admin().SetLimit(t.Context(), node.LimitMemoryBytes, 64<<20))

		r.parents, r.mail = r.queue(0, "parents"), r.queue(0, "mail")
		test(t, r)
	})
}

func (r *loopRig) queue(on int, name string) *bytesQueue {
	q, err := workqueue.Open[[]byte](r.Node(on), name, workqueue.Config{})
	require.NoError(r.t, err)
	return q
}

// fill submits tasks until one is refused, and returns how many were accepted.
func (r *loopRig) fill(ctx context.Context, q *bytesQueue, size int, opts ...workqueue.TaskOption) (count int) {
	for ; ; count++ {
		if _, err := q.Submit(ctx, make([]byte, size), opts...); err != nil {
			require.True(r.t, isFull(err), "%v", err)
			return count
		}
	}
}

func isFull(err error) bool {
	return errors.Is(err, workqueue.ErrFull) || errors.Is(err, consensus.ErrOverloaded)
}

// fanOut is a context with the headroom of a handler.
func (r *loopRig) fanOut() context.Context { return callctx.WithWorkHeadroom(r.t.Context()) }

// crowd submits n empty parents, and leaves their handlers room for about 20 children.
func (r *loopRig) crowd(n int, opts ...workqueue.TaskOption) {
	_, err := r.parents.SubmitSlice(r.t.Context(), make([][]byte, n), opts...)
	require.NoError(r.t, err)

	idle := r.queue(0, "idle")
	spare, err := idle.Submit(r.t.Context(), make([]byte, 20*childBytes))
	require.NoError(r.t, err)
	r.fill(r.fanOut(), idle, 50*childBytes)
	r.fill(r.fanOut(), idle, childBytes)
	require.NoError(r.t, idle.Cancel(r.t.Context(), spare, ""))
}

func (r *loopRig) run(work func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = work(ctx) })
	stop = func() { cancel(); running.Wait() }
	r.t.Cleanup(stop)
	return stop
}

func (r *loopRig) handle(q *bytesQueue, w workqueue.Workers, h bytesHandler) (stop func()) {
	return r.run(func(ctx context.Context) error { return q.Handle(ctx, h, w) })
}

func takesASecond(context.Context, *bytesTask) error {
	time.Sleep(time.Second)
	return nil
}

// sendMail runs n children in a second.
func (r *loopRig) sendMail(n int) (stop func()) {
	return r.handle(r.mail, workqueue.Workers{N: n}, takesASecond)
}

// submitChild submits the child i of a task, and counts it if that is a repeat.
func (r *loopRig) submitChild(ctx context.Context, to *bytesQueue, task *bytesTask, i int, opts ...workqueue.TaskOption) error {
	if _, err := to.Submit(ctx, make([]byte, childBytes), opts...); err != nil {
		return fmt.Errorf("child %d: %w", i, err)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	key := fmt.Sprint(task.ID, "/", i)
	if r.children[key] {
		r.repeats++
	}
	r.children[key] = true
	return nil
}

// loop is the plain handler of a fan-out.
func (r *loopRig) loop(to *bytesQueue, children int) bytesHandler {
	return func(ctx context.Context, task *bytesTask) error {
		for i := range children {
			if err := r.submitChild(ctx, to, task, i); err != nil {
				return err
			}
		}
		return nil
	}
}

func (r *loopRig) stats(q *bytesQueue) workqueue.Stats {
	s, err := q.Stats(r.t.Context())
	require.NoError(r.t, err)
	return s
}

// finishes requires that n tasks of q succeed within a time, with at most so many repeated children.
func (r *loopRig) finishes(q *bytesQueue, n int, within time.Duration, repeats int) {
	r.t.Helper()
	for end := time.Now().Add(within); r.stats(q).Succeeded < n && time.Now().Before(end); {
		time.Sleep(5 * time.Second)
	}
	repeated := r.summary(q)
	require.Equal(r.t, n, r.stats(q).Succeeded)
	require.LessOrEqual(r.t, repeated, repeats)
}

func (r *loopRig) summary(q *bytesQueue) (repeats int) {
	r.t.Helper()
	done := r.stats(q).Succeeded
	r.mu.Lock()
	defer r.mu.Unlock()
	r.t.Logf("%d tasks have succeeded, and %d children were repeated", done, r.repeats)
	return r.repeats
}

func (r *loopRig) refusedAttempts() float64 {
	return metricOf(r.t, r.Node(0), `task_attempts_total{queue="parents",outcome="overloaded"}`)
}

func (r *loopRig) repeatedMetric(queue string) float64 {
	return metricOf(r.t, r.Node(0), fmt.Sprintf("task_children_repeated_total{queue=%q}", queue))
}

// isReported requires that the log, the metric and doctor on the last node name the queue "parents".
func (r *loopRig) isReported(doctorOn int) {
	r.t.Helper()
	const remedy = `docs/runbooks/full-cluster.md#writing-work-that-drains`
	require.Regexp(r.t, repeatingLine+`.*queue=parents.*`+remedy, r.log.String())
	require.Positive(r.t, r.repeatedMetric("parents"))
	require.Regexp(r.t, `warning children_repeated: Children of queue "parents" are being repeated.*`+remedy, diagnosed(r.t, r.Node(doctorOn)))
}

func (r *loopRig) isNotReported() {
	r.t.Helper()
	require.Zero(r.t, r.log.Count(repeatingLine))
	require.NotContains(r.t, diagnosed(r.t, r.Node(0)), "children_repeated")
}

// awaitWaiter returns when the loops have learned to wait, and one of them has had time to begin again.
func (r *loopRig) awaitWaiter() {
	time.Sleep(20 * time.Second)
	require.Equal(r.t, 1, r.log.Count(learnedLine))
	require.Equal(r.t, 1, r.stats(r.parents).Running)
}
