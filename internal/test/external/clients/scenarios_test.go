package clients

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// scenario is a task with two attempts, and what becomes of it in every language.
type scenario struct {
	claim   string
	act     string // the payload, which tells the handler what to do
	queue   string // "plain" by default; the workers of "timed" have a timeout
	timeout time.Duration
	cancel  bool // it is cancelled while it runs
	stop    bool // its worker is stopped while it runs, and it has only one attempt

	state, err, result string
	dropped            bool // waiters learn why the task has no result
	runs               int64
}

var scenarios = []scenario{
	{claim: "a return completes the task", state: "done", result: "ok", runs: 1},
	{claim: "an error is retried", act: "fail", state: "dead", err: "planned", runs: 2},
	{claim: "an exit fails only the attempt", act: "exit", queue: "timed", state: "dead", runs: 2},
	{claim: "a cancellation inside the handler fails only the attempt", act: "abort", state: "dead", runs: 2},
	{claim: "throwing what is no error fails only the attempt", act: "odd", state: "dead", runs: 2},
	{claim: "Dead is not retried", act: "dead", state: "dead", err: "planned", runs: 1},
	{claim: "Discard is not retried", act: "discard", state: "discarded", err: "planned", runs: 1},
	{claim: "Snooze uses no attempt", act: "snooze", state: "done", result: "ok", runs: 3},
	{claim: "a handler may finish its own task", act: "finish", state: "dead", err: "planned", runs: 1},
	{claim: "a result that cannot be encoded is dropped", act: "unencodable", state: "done", dropped: true, runs: 1},
	{claim: "a result above its limit is dropped", act: "large", state: "done", dropped: true, runs: 1},
	{claim: "a result above the limit of a request is dropped", act: "huge", state: "done", dropped: true, runs: 1},
	{claim: "the task's timeout fails the attempt", act: "wait", timeout: time.Second, state: "dead", runs: 2},
	{claim: "the worker's timeout fails the attempt", act: "wait", queue: "timed", state: "dead", runs: 2},
	{claim: "a return after the timeout counts", act: "late", timeout: time.Second, state: "done", result: "ok", runs: 1},
	{claim: "a cancellation stops the handler", act: "wait", cancel: true, state: "cancelled", runs: 1},
	{claim: "a drain lets a task finish", act: "drain", stop: true, state: "done", result: "ok", runs: 1},
	{claim: "a drain hands a long task back", act: "wait", stop: true, state: "ready", runs: 1},
}

type stringQueues map[string]*workqueue.Queue[string]

// goHandler does what scenarios.py and scenarios.mjs do. working ends when the drain begins.
func goHandler(working context.Context, n *node.Node) workqueue.Handler[string] {
	planned := errors.New("planned")
	return func(ctx context.Context, task *workqueue.Task[string]) error {
		run, err := n.Counter(string(task.ID)).Add(context.WithoutCancel(ctx), 1)
		switch act := task.Payload; {
		case err != nil:
			return err
		case act == "fail":
			return planned
		case act == "dead", act == "finish":
			return workqueue.Dead(planned)
		case act == "exit":
			runtime.Goexit()
		case act == "abort":
			return context.Canceled
		case act == "odd":
			panic(struct{}{})
		case act == "hang":
			for released := int64(0); released == 0 && pause(working, 200*time.Millisecond); {
				released, _ = n.Counter("released").Get(working)
			}
		case act == "discard":
			return workqueue.Discard(planned)
		case act == "snooze" && run < 3:
			return workqueue.Snooze(10 * time.Millisecond)
		case act == "unencodable":
			_ = task.SetResult(func() {})
			return nil
		case act == "large", act == "huge":
			_ = task.SetResult(strings.Repeat("x", 100_000))
			return nil
		case act == "wait":
			<-ctx.Done()
			return ctx.Err()
		case act == "late":
			<-ctx.Done()
		case act == "drain":
			<-working.Done()
		}
		return task.SetResult("ok")
	}
}

func TestWorkersOfAllLanguagesFollowTheSameRules(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		runScenarios(t, func(a agent, _ *node.Node, _ stringQueues) func() {
			p, _ := launch(t, l.program(t, readFile(t, "scenarios"+l.extension), nil, "http://"+a.API))
			return func() { require.NoError(t, p.Stop(syscall.SIGTERM)) }
		})
	})
	t.Run("go", func(t *testing.T) {
		t.Parallel()
		runScenarios(t, func(_ agent, n *node.Node, queues stringQueues) func() {
			ctx, cancel := context.WithCancel(t.Context())
			var wg sync.WaitGroup
			for _, q := range queues {
				wg.Go(func() { _ = q.Handle(ctx, goHandler(ctx, n), workqueue.Workers{N: 2, Drain: 15 * time.Second}) })
			}
			return func() { cancel(); wg.Wait() }
		})
	})
}

func runScenarios(t *testing.T, startWorker func(agent, *node.Node, stringQueues) (stop func())) {
	ctx, a := limited(t), startAgent(t)
	n, queues := join(t, a), stringQueues{}
	for name, timeout := range map[string]time.Duration{"plain": 0, "timed": time.Second} {
		q, err := workqueue.Open[string](n, name, workqueue.Config{Timeout: timeout, Lease: longTTL})
		require.NoError(t, err)
		queues[name] = q
	}
	stop := startWorker(a, n, queues)
	var afterStop []func()
	for _, s := range scenarios {
		q := queues[cmp.Or(s.queue, "plain")]
		id, err := q.Submit(ctx, s.act, s.options()...)
		require.NoError(t, err)
		runs := func() int64 {
			count, err := n.Counter(string(id)).Get(ctx)
			require.NoError(t, err, s.claim)
			return count
		}
		for runs() == 0 {
			pause(ctx, 50*time.Millisecond)
		}
		if s.cancel {
			require.NoError(t, q.Cancel(ctx, id, "a test"))
		}
		check := func() {
			s.requireEnd(ctx, t, q, id)
			require.Equal(t, s.runs, runs(), s.claim)
		}
		if s.stop {
			afterStop = append(afterStop, check)
		} else {
			check()
		}
	}
	stop()
	for _, check := range afterStop {
		check()
	}
}

func (s scenario) options() []workqueue.TaskOption {
	switch {
	case s.stop:
		return []workqueue.TaskOption{workqueue.MaxAttempts(1)}
	case s.timeout > 0:
		return []workqueue.TaskOption{workqueue.MaxAttempts(2), workqueue.Timeout(s.timeout)}
	}
	return []workqueue.TaskOption{workqueue.MaxAttempts(2)}
}

func (s scenario) requireEnd(ctx context.Context, t *testing.T, q *workqueue.Queue[string], id workqueue.TaskID) {
	if s.state == "ready" {
		r, err := q.Reserve(ctx, longTTL)
		require.NoError(t, err, s.claim)
		require.Equal(t, id, r.ID, s.claim)
		return
	}
	end, err := q.Wait(ctx, id)
	require.NoError(t, err, s.claim)
	require.Equal(t, s.state, end.State, s.claim)
	require.Contains(t, end.Err, s.err, s.claim)
	if s.dropped {
		require.ErrorContains(t, end.Into(new(any)), "its result was dropped", s.claim)
		return
	}
	var result string
	if len(end.Value) > 0 {
		require.NoError(t, end.Into(&result), s.claim)
	}
	require.Equal(t, s.result, result, s.claim)
}
