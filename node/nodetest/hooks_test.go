package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/observe"
	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func withHooks(hooks ...observe.Hooks) nodetest.Option {
	return nodetest.Configure(func(_ int, c *node.Config) { c.Hooks, c.SessionTTL = hooks, 3*time.Second })
}

// hookEvent is one beginning, with its ends.
type hookEvent struct {
	hook string
	lock observe.Lock
	task observe.Task
	id   string
	ends []error
}

// hookLog records all beginnings and ends.
type hookLog struct {
	mu     sync.Mutex // guards events and their fields
	events []*hookEvent
}

// hookValue is the key under which the hooks of a hookLog put their name in the context.
type hookValue struct{}

func (l *hookLog) begin(ctx context.Context, e *hookEvent) (context.Context, func(string, error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, e)
	return context.WithValue(ctx, hookValue{}, e.hook), func(id string, err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		e.id, e.ends = id, append(e.ends, err)
	}
}

func (l *hookLog) hooks() observe.Hooks {
	return observe.Hooks{
		Call: func(ctx context.Context, c observe.Call) func(error) {
			_, end := l.begin(ctx, &hookEvent{hook: "call " + c.Op})
			return func(err error) { end("", err) }
		},
		Wait: func(ctx context.Context, k observe.Lock) (context.Context, func(uint64, error)) {
			ctx, end := l.begin(ctx, &hookEvent{hook: "wait", lock: k})
			return ctx, func(token uint64, err error) { end(fmt.Sprint(token), err) }
		},
		Hold: func(ctx context.Context, k observe.Lock) (context.Context, func(error)) {
			ctx, end := l.begin(ctx, &hookEvent{hook: "hold", lock: k})
			return ctx, func(err error) { end("", err) }
		},
		Submit: func(ctx context.Context, t observe.Task) (context.Context, func(string, error)) {
			return l.begin(ctx, &hookEvent{hook: "submit", task: t})
		},
		Attempt: func(ctx context.Context, t observe.Task) (context.Context, func(error)) {
			ctx, end := l.begin(ctx, &hookEvent{hook: "attempt", task: t})
			return ctx, func(err error) { end("", err) }
		},
	}
}

// of returns the events of one hook, once the bubble is idle.
func (l *hookLog) of(hook string) (some []hookEvent) {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.events {
		if e.hook == hook {
			some = append(some, *e)
		}
	}
	return some
}

// requireEnds checks that a hook has begun once for each error, and has ended with it.
func (l *hookLog) requireEnds(t *testing.T, hook string, want ...error) {
	t.Helper()
	events := l.of(hook)
	require.Len(t, events, len(want))
	for i, e := range events {
		require.Len(t, e.ends, 1, "%s %d", hook, i)
		require.ErrorIs(t, e.ends[0], want[i], "%s %d", hook, i)
	}
}

// useHookedAPI uses all that has a hook, until the node closes.
func useHookedAPI(t *testing.T, wg *sync.WaitGroup, n *node.Node) {
	ctx, cancel := context.WithCancel(t.Context())
	wg.Go(func() {
		defer cancel()
		for _, err := range n.Events(ctx) {
			if err != nil {
				return
			}
		}
	})
	loop := func(fn func(context.Context) error) {
		wg.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(300 * time.Millisecond) {
				brief, cancel := context.WithTimeout(ctx, 6*time.Second)
				_ = fn(brief) // any call may fail during a fault
				cancel()
			}
		})
	}
	work := func(ctx context.Context) error {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
		return ctx.Err()
	}
	loop(func(ctx context.Context) error {
		return n.Mutex("m").Do(ctx, func(ctx context.Context, _ *lock.Hold) error { return work(ctx) })
	})
	loop(func(ctx context.Context) error { // never unlocked
		_, err := n.Mutex(fmt.Sprint("kept/", rand.IntN(10))).TryLock(ctx)
		return err
	})
	loop(func(ctx context.Context) error {
		return n.Election("e").Run(ctx, func(ctx context.Context, _ *election.Leadership) error { return work(ctx) })
	})
	for _, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
		q := leaveQueue(t, n, mode.String(), workqueue.Config{Mode: mode, Lease: 3 * time.Second})
		loop(func(ctx context.Context) error { return errorOf(q.Submit(ctx, "")) })
		wg.Go(func() {
			_ = q.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[string]) error { return work(ctx) }, workqueue.Workers{N: 1}) // ends with the node
		})
		if mode == workqueue.Durable { // never settled
			loop(func(ctx context.Context) error { return errorOf(q.Reserve(ctx, 2*time.Second)) })
		}
	}
}

func TestUnderFaultsEveryBeginningHasOneEnd(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		seed := rand.Uint64()
		t.Log("seed", seed)
		var log hookLog
		var wg sync.WaitGroup
		c := nodetest.New(t, 4, nodetest.Seed(seed), nodetest.Configure(clients), withHooks(log.hooks()))
		use := func(i int) { useHookedAPI(t, &wg, c.Node(i)) }
		for i := range 4 {
			use(i)
		}
		time.Sleep(2 * time.Second)
		for rng, round := rand.New(rand.NewPCG(seed, 0)), 0; round < 3; round++ {
			disturb(t, c, rng, use)
		}
		_ = c.Node(3).Leave(leaveBudget(t, 20*time.Second)) // it closes the node in any case
		c.Crash(0, 1, 2)
		wg.Wait()

		for _, hook := range []string{"call renew", "call acquire", "wait", "hold", "submit", "attempt"} {
			require.NotEmpty(t, log.of(hook), hook)
		}
		for _, e := range log.events {
			require.Len(t, e.ends, 1, "%+v", e)
		}
	})
}

func TestLockHooksDescribeEachKindOfHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log hookLog
		ctx := t.Context()
		n := nodetest.New(t, 1, withHooks(log.hooks()), nodetest.Configure(func(_ int, c *node.Config) { c.Class = strings.ToUpper })).Node(0)

		w, err := n.RWMutex("a").Lock(ctx)
		require.NoError(t, err)
		require.Equal(t, "hold", w.Context().Value(hookValue{}))
		require.NoError(t, n.Mutex("a").Do(w.Context(), func(context.Context, *lock.Hold) error { return nil }, lock.Reentrant()))
		require.ErrorIs(t, errorOf(n.Mutex("a").TryLock(ctx)), lock.ErrLocked)
		r, err := n.RWMutex("a").Downgrade(ctx, w)
		require.NoError(t, err)
		require.NoError(t, n.Mutex("a").Revoke(ctx, 0, "test"))
		<-r.Context().Done()
		all, err := n.LockAll(ctx, []string{"c", "b"})
		require.NoError(t, err)
		require.NoError(t, errors.Join(all.Unlock(ctx), all.Unlock(ctx)))
		require.NoError(t, n.Fence().Run(ctx, "disk", 1, func(context.Context) error { return nil }))
		require.NoError(t, errorOf(n.Semaphore("s", 2).Acquire(ctx, 1)))
		require.NoError(t, errorOf(n.Election("e").Campaign(ctx, nil)))
		require.NoError(t, n.Leave(ctx))

		log.requireEnds(t, "wait", nil, lock.ErrLocked, nil, nil, nil)
		log.requireEnds(t, "hold", lock.ErrReleased, lock.ErrRevoked, lock.ErrReleased, lock.ErrLost, lock.ErrLost)
		var held []string
		for _, e := range log.of("hold") {
			require.NotZero(t, e.lock.Token, e.lock.Name)
			held = append(held, fmt.Sprint(e.lock.Kind, " ", e.lock.Name, " ", e.lock.Class, " ", e.lock.Node))
		}
		require.Equal(t, []string{"mutex a A n0", "read a A n0", "mutex b B n0", "semaphore s S n0", "election e E n0"}, held)
		require.Equal(t, fmt.Sprint(w.Token()), log.of("wait")[0].id)
		require.EqualValues(t, r.Token(), log.of("hold")[1].lock.Token)
	})
}

func TestAttemptHooksHearHowEachAttemptEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log hookLog
		ctx, failed := t.Context(), errors.New("failed")
		n := nodetest.New(t, 1, withHooks(log.hooks())).Node(0)
		q := leaveQueue(t, n, "jobs", workqueue.Config{})
		id, err := q.Submit(ctx, "")
		require.NoError(t, err)
		require.Equal(t, string(id), log.of("submit")[0].id)

		for _, settle := range []func(*workqueue.Reservation[string]) error{
			func(r *workqueue.Reservation[string]) error { return r.Nack(ctx, nil) },
			func(r *workqueue.Reservation[string]) error {
				return errors.Join(r.Nack(ctx, failed), r.Nack(ctx, failed))
			},
			func(r *workqueue.Reservation[string]) error { <-r.Context().Done(); return nil },
		} {
			r, err := q.Reserve(ctx, time.Second)
			require.NoError(t, err)
			require.Equal(t, "attempt", r.Context().Value(hookValue{}))
			require.NoError(t, settle(r))
		}
		log.requireEnds(t, "attempt", workqueue.ErrSnoozed, failed, workqueue.ErrTimeout)

		outermost := func(next workqueue.Run) workqueue.Run {
			return func(ctx context.Context, info workqueue.TaskInfo) error {
				assert.Equal(t, "attempt", ctx.Value(hookValue{}))
				return next(ctx, info)
			}
		}
		handle(t, n, workqueue.Config{}, workqueue.Workers{Use: []workqueue.Middleware{outermost}}, func(_ context.Context, task *workqueue.Task[string]) error {
			switch task.Attempt {
			case 3:
				panic("broken")
			case 4:
				runtime.Goexit()
			}
			return nil
		})
		require.NoError(t, errorOf(q.Wait(ctx, id)))
		var ends []string
		for _, e := range log.of("attempt")[3:] {
			ends = append(ends, fmt.Sprint(e.task.Attempt, e.ends))
		}
		require.Regexp(t, `^3 \[handler panicked: broken \(at hooks_test.go:\d+\)\]$`, ends[0])
		require.Equal(t, []string{"4 [handler ended its goroutine]", "5 [<nil>]"}, ends[1:])
	})
}

// misbehaving returns hooks for locks and attempts that call begin and end on n0, and do nothing on
// other nodes.
func misbehaving(begin func(hook string) context.Context, end func(hook string)) observe.Hooks {
	hook := func(name, node string) (context.Context, func(error)) {
		if node != "n0" {
			return nil, nil
		}
		return begin(name), func(error) { end(name) }
	}
	return observe.Hooks{
		Wait: func(_ context.Context, l observe.Lock) (context.Context, func(uint64, error)) {
			ctx, done := hook("wait", l.Node)
			if done == nil {
				return ctx, nil
			}
			return ctx, func(_ uint64, err error) { done(err) }
		},
		Hold:    func(_ context.Context, l observe.Lock) (context.Context, func(error)) { return hook("hold", l.Node) },
		Attempt: func(_ context.Context, t observe.Task) (context.Context, func(error)) { return hook("attempt", t.Node) },
	}
}

// n0 takes a lock and a task, and is cut off. n1 gets both, and keeps them.
func TestNoHookLetsTwoHoldersOverlap(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const blocked = 12 * time.Second // several leases
	detach, nothing := func(string) context.Context { return context.Background() }, func(string) {}
	blockUnlessWait := func(hook string) {
		if hook != "wait" {
			time.Sleep(blocked)
		}
	}
	for name, hooks := range map[string]observe.Hooks{
		"it returns Background, and its end panics": misbehaving(detach, func(hook string) { panic(hook) }),
		"its beginning panics":                      misbehaving(func(hook string) context.Context { panic(hook) }, nothing),
		"its beginning blocks":                      misbehaving(func(hook string) context.Context { blockUnlessWait(hook); return nil }, nothing),
		"its end blocks":                            misbehaving(detach, blockUnlessWait),
		"each end blocks":                           misbehaving(detach, func(string) { time.Sleep(blocked) }),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(3 * blocked) // for the hooks to return
				c := nodetest.New(t, 3, withHooks(hooks))
				defer c.Crash(0, 1, 2)
				ctx, cancel := context.WithCancel(t.Context())
				var wg sync.WaitGroup
				defer wg.Wait()
				defer cancel()
				var inside, onSuccessor [2]atomic.Int32 // the lock and the task
				work := func(ctx context.Context, what, i int) error {
					assert.EqualValues(t, 1, inside[what].Add(1), "n%d is not alone", i)
					defer inside[what].Add(-1)
					onSuccessor[what].Add(int32(i))
					<-ctx.Done()
					if i == 0 {
						assert.NotEqual(t, context.Canceled, context.Cause(ctx), "the cause is that of the lease")
					}
					return ctx.Err()
				}
				start := func(i int) *workqueue.Queue[string] {
					wg.Go(func() {
						err := c.Node(i).Mutex("m").Do(ctx, func(ctx context.Context, _ *lock.Hold) error { return work(ctx, 0, i) })
						assert.Error(t, err)
					})
					q := leaveQueue(t, c.Node(i), "jobs", workqueue.Config{Lease: 3 * time.Second})
					wg.Go(func() {
						assert.NoError(t, q.Handle(ctx, func(ctx context.Context, _ *workqueue.Task[string]) error { return work(ctx, 1, i) }, workqueue.Workers{N: 1, Drain: time.Second}))
					})
					return q
				}
				require.NoError(t, errorOf(start(0).Submit(ctx, "")))
				time.Sleep(time.Second)
				c.Isolate(0)
				start(1)
				until(t, blocked-2*time.Second, "n1 takes over", func() bool { return onSuccessor[0].Load() > 0 && onSuccessor[1].Load() > 0 })
				if strings.Contains(name, "blocks") { // n0 goes on
					time.Sleep(blocked)
				}
			})
		})
	}
}

func TestALostHoldIsReportedAfterItsContextsHaveEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		contexts, ends := make(chan context.Context, 2), make(chan error, 2)
		n := nodetest.New(t, 1, withHooks(observe.Hooks{Hold: func(context.Context, observe.Lock) (context.Context, func(error)) {
			return nil, func(error) { ends <- (<-contexts).Err(); ends <- (<-contexts).Err() }
		}})).Node(0)
		require.NoError(t, n.Mutex("m").Do(t.Context(), func(ctx context.Context, h *lock.Hold) error {
			contexts <- ctx
			contexts <- h.Context()
			require.NoError(t, n.Close())
			require.Len(t, ends, 2, "Close waits for the hook")
			return nil
		}))
		require.Error(t, <-ends)
		require.Error(t, <-ends)
	})
}

func TestHooksAreBegunInOrderAndEndedInReverse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var order []string
		named := func(name string) observe.Hooks {
			return observe.Hooks{Hold: func(ctx context.Context, _ observe.Lock) (context.Context, func(error)) {
				order = append(order, fmt.Sprint(name, " after ", ctx.Value(hookValue{})))
				ended, cancel := context.WithCancel(context.WithValue(context.Background(), hookValue{}, name))
				cancel()
				return ended, func(error) { order = append(order, "end "+name) }
			}}
		}
		broken := observe.Hooks{Hold: func(context.Context, observe.Lock) (context.Context, func(error)) { panic("broken") }}
		var logged logtest.Buffer
		n := nodetest.New(t, 1, withHooks(named("a"), broken, observe.Hooks{}, named("b")), nodetest.Configure(func(_ int, c *node.Config) {
			c.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelError}))
		})).Node(0)
		type own struct{}
		for range 2 {
			order = nil
			require.NoError(t, n.Mutex("m").Do(context.WithValue(t.Context(), own{}, "caller"), func(ctx context.Context, h *lock.Hold) error {
				require.Equal(t, []any{"b", "caller"}, []any{ctx.Value(hookValue{}), ctx.Value(own{})})
				return errors.Join(ctx.Err(), h.Context().Err())
			}))
			require.Equal(t, []string{"a after <nil>", "b after a", "end b", "end a"}, order)
		}
		require.Equal(t, 1, strings.Count(logged.String(), `msg="a hook panicked" node=n0 hook=Hold panic=broken`))
	})
}

func TestHoldsThatALeaveAbandonsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log hookLog
		n := nodetest.New(t, 1, withHooks(log.hooks())).Node(0)
		require.NoError(t, errorOf(n.Mutex("idle").Lock(t.Context())))
		release := make(chan struct{})
		defer close(release)
		startDo(n, "stuck", func(context.Context, *lock.Hold) error { <-release; return nil })
		require.Error(t, n.Leave(leaveBudget(t, 5*time.Second)))
		log.requireEnds(t, "hold", lock.ErrLost, lock.ErrLost)
	})
}
