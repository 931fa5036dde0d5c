package nodetest_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// endsPage is the most ends that a follower gets from one query.
const endsPage = 1000

// endAsNamed is the handler of the queue. A task's payload says what becomes of it.
func endAsNamed(ctx context.Context, t *workqueue.Task[string]) error {
	switch t.Payload {
	case "die":
		return workqueue.Dead(errors.New("hopeless"))
	case "discard":
		return workqueue.Discard(errors.New("pointless"))
	case "linger":
		<-ctx.Done()
		time.Sleep(300 * time.Millisecond) // other tasks end between its cancellation and its end
		return ctx.Err()
	}
	return nil
}

// An endsLoad ends tasks in every way and removes them. It counts the ends from the results of its own calls.
type endsLoad struct {
	c     *endsCluster
	rng   *rand.Rand
	q     *workqueue.Queue[string]
	admin *node.Admin

	submitted, redriven, cancelled, expired int
}

func newEndsLoad(c *endsCluster, seed uint64) *endsLoad {
	return &endsLoad{
		c: c, rng: rand.New(rand.NewPCG(seed, 1)), q: c.queues[endsProducer].Load(), admin: c.Node(endsProducer).Admin(),
	}
}

// run takes each step twice, and builds one backlog and one overflow, in random order.
func (l *endsLoad) run() error {
	steps := []func() error{
		l.endInEveryState, l.cancelRunning, l.purgeUnfinished, l.purgeFinished, l.redrive,
		func() error { return l.keep(20 + l.rng.IntN(300)) },
	}
	steps = append(slices.Repeat(steps, 2), l.backlog, l.overflow)

	for _, i := range l.rng.Perm(len(steps)) {
		if err := cmp.Or(l.submitMixed(1+l.rng.IntN(60)), steps[i]()); err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
		sleepUpTo(l.rng, 4*time.Second)
	}
	return nil
}

func (l *endsLoad) submit(payloads []string, opts ...workqueue.TaskOption) error {
	ids, err := l.q.SubmitSlice(l.c.ctx, payloads, opts...)
	l.submitted += len(ids)
	return err
}

// submitMixed submits tasks that succeed, die or are discarded as soon as they run.
func (l *endsLoad) submitMixed(n int) error {
	payloads := make([]string, n)
	for i := range payloads {
		payloads[i] = []string{"succeed", "succeed", "die", "die", "discard"}[l.rng.IntN(5)]
	}
	return l.submit(payloads)
}

func (l *endsLoad) submitDelayed(n int) error {
	return l.submit(slices.Repeat([]string{"delayed"}, n), workqueue.Delay(24*time.Hour))
}

func (l *endsLoad) cancel(payload string) error {
	n, err := l.q.CancelAll(l.c.ctx, workqueue.Filter{PayloadContains: payload}, "not needed")
	l.cancelled += n
	return err
}

func (l *endsLoad) endInEveryState() error {
	expiring := slices.Repeat([]string{"expire"}, 1+l.rng.IntN(30))
	l.expired += len(expiring)
	nowhere := workqueue.Affinity(map[string]string{"zone": "moon"}, true)

	return cmp.Or(
		l.submit(expiring, nowhere, workqueue.ExpireAfter(time.Second)),
		l.submit([]string{"succeed", "die", "discard"}),
		l.submitDelayed(1+l.rng.IntN(30)),
		l.cancel("delayed"),
	)
}

func (l *endsLoad) cancelRunning() error {
	if err := l.submit(slices.Repeat([]string{"linger"}, 4)); err != nil {
		return err
	}
	if err := l.awaitStats(func(s workqueue.Stats) bool { return s.Running >= 4 }); err != nil {
		return err
	}

	time.Sleep(100 * time.Millisecond)
	return cmp.Or(l.cancel("linger"), l.submitMixed(10))
}

func (l *endsLoad) purgeUnfinished() error {
	if err := l.submitDelayed(1 + l.rng.IntN(30)); err != nil {
		return err
	}

	n, err := l.q.Purge(l.c.ctx, workqueue.Filter{States: []string{"scheduled"}, PayloadContains: "delayed"})
	l.cancelled += n
	return err
}

// purgeFinished removes the tasks of one kind, which lie between others that stay.
func (l *endsLoad) purgeFinished() error {
	payload := []string{"succeed", "die", "discard", "delayed", "expire"}[l.rng.IntN(5)]
	_, err := l.q.Purge(l.c.ctx, workqueue.Filter{States: []string{"succeeded", "failed"}, PayloadContains: payload})
	return err
}

func (l *endsLoad) redrive() error {
	n, err := l.q.Redrive(l.c.ctx, workqueue.Filter{ErrContains: "hopeless", Limit: 1 + l.rng.IntN(100)})
	l.redriven += n
	return err
}

// keep limits the finished tasks, and the dead ones, to n each.
func (l *endsLoad) keep(n int) error {
	return cmp.Or(
		l.admin.SetLimit(l.c.ctx, node.LimitQueueFinishedTasks, int64(n)),
		l.admin.SetLimit(l.c.ctx, node.LimitQueueDeadTasks, int64(n)),
	)
}

// backlog gives the held followers several pages to read, and removes tasks while they do.
func (l *endsLoad) backlog() error {
	cancellations := endsPage + 1
	if l.rng.IntN(4) == 0 {
		cancellations = 11 * endsPage // more than one query may pass over to find a cursor's place
	}

	l.c.held.Store(true)
	err := cmp.Or(
		l.keep(100*endsPage),
		l.submitDelayed(cancellations),
		l.submitMixed(endsPage),
		l.cancel("delayed"),
		l.submitMixed(endsPage/2),
		l.awaitStats(func(s workqueue.Stats) bool { return s.Ready < 100 }),
	)
	l.c.held.Store(false)
	if err != nil {
		return err
	}

	time.Sleep(300 * time.Millisecond)
	err = cmp.Or(l.redrive(), l.purgeFinished())
	time.Sleep(10 * time.Second)
	return err
}

// overflow lets a limit drop ends of every state before the held followers can read them.
func (l *endsLoad) overflow() error {
	l.c.held.Store(true)
	defer l.c.held.Store(false)

	return cmp.Or(
		l.keep(10),
		l.endInEveryState(),
		l.submitMixed(200),
		l.awaitStats(func(s workqueue.Stats) bool { return s.Ready == 0 }),
	)
}

func (l *endsLoad) awaitStats(ok func(workqueue.Stats) bool) error {
	for {
		stats, err := l.q.Stats(l.c.ctx)
		if err != nil || ok(stats) {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// finish waits until every task has ended. It returns the number of ends for each state that a follower can name,
// and for "" the number of all. The totals of Stats are not the counters from which Ends computes its gaps.
func (l *endsLoad) finish() map[string]int {
	t := l.c.t
	var stats workqueue.Stats
	require.NoError(t, l.awaitStats(func(s workqueue.Stats) bool {
		stats = s
		return s.Ready+s.Running+s.Retry+s.Scheduled+s.Waiting == 0
	}))
	require.Equal(t, l.submitted+l.redriven, stats.Succeeded+stats.Failed, "a task ends once, and once for each redrive")

	return map[string]int{
		"":          l.submitted + l.redriven,
		"succeeded": stats.Succeeded,
		"failed":    stats.Failed,
		"dead":      stats.Failed - l.cancelled,
		"cancelled": l.cancelled,
		"expired":   l.expired,
	}
}

// kept returns the tasks that the queue still has.
func (l *endsLoad) kept() (tasks []workqueue.TaskInfo) {
	for task, err := range l.q.List(l.c.ctx, workqueue.Filter{}) {
		require.NoError(l.c.t, err)
		tasks = append(tasks, task)
	}
	return tasks
}
