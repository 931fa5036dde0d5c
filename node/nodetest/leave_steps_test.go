package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func leaveBudget(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func leaveQueue(t *testing.T, n *node.Node, name string, cfg workqueue.Config) *workqueue.Queue[string] {
	t.Helper()
	q, err := workqueue.Open[string](n, name, cfg)
	require.NoError(t, err)
	return q
}

// startHandler returns when h runs for a task that from has submitted.
func startHandler(t *testing.T, from, q *workqueue.Queue[string], w workqueue.Workers, h workqueue.Handler[string]) workqueue.TaskID {
	t.Helper()
	started := make(chan struct{})
	w.N = 1
	go func() {
		_ = q.Handle(context.Background(), func(ctx context.Context, task *workqueue.Task[string]) error {
			close(started)
			return h(ctx, task)
		}, w)
	}()
	id, err := from.Submit(t.Context(), "")
	require.NoError(t, err)
	<-started
	return id
}

// startDo returns when fn runs under the lock. The channel gets the result of Do.
func startDo(n *node.Node, name string, fn func(context.Context, *lock.Hold) error) <-chan error {
	started, done := make(chan struct{}), make(chan error, 1)
	go func() {
		done <- n.Mutex(name).Do(context.Background(), func(ctx context.Context, h *lock.Hold) error {
			close(started)
			return fn(ctx, h)
		})
	}()
	<-started
	return done
}

// heldLocks returns those of the locks that somebody holds.
func heldLocks(t *testing.T, n *node.Node, names ...string) []string {
	t.Helper()
	return slices.DeleteFunc(names, func(name string) bool {
		info, err := n.Mutex(name).Info(t.Context())
		require.NoError(t, err)
		return info.Holding == 0
	})
}

func TestATaskThatLeaveInterruptsPaysNothing(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		ctx    func(*testing.T) context.Context
		within time.Duration
		want   error
	}{
		"a deadline before Drain": {func(t *testing.T) context.Context { return leaveBudget(t, 4*time.Second) }, 4 * time.Second, nil},
		"no deadline":             {(*testing.T).Context, 32 * time.Second, nil},
		"cancelled": {func(t *testing.T) context.Context {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, cancel)
			return ctx
		}, 2100 * time.Millisecond, context.Canceled},
		"ended before": {func(t *testing.T) context.Context { return leaveBudget(t, 0) }, 1100 * time.Millisecond, context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 3)
				leaver := c.Node((c.Index(c.WaitLeader(t.Context())) + 1) % 3)
				stays := c.Node(c.Index(c.WaitLeader(t.Context())))
				ids := map[*workqueue.Queue[string]]workqueue.TaskID{}
				for _, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
					for i, failure := range []error{context.Canceled, workqueue.RetryAfter(time.Hour, context.Canceled), workqueue.Dead(context.Canceled)} {
						name, cfg := fmt.Sprint(mode, i), workqueue.Config{Mode: mode, MaxAttempts: 1}
						q := leaveQueue(t, stays, name, cfg)
						ids[q] = startHandler(t, q, leaveQueue(t, leaver, name, cfg), workqueue.Workers{}, func(ctx context.Context, task *workqueue.Task[string]) error {
							<-ctx.Done()
							return errors.Join(failure, task.Checkpoint("half"))
						})
					}
				}
				q := leaveQueue(t, stays, "reserved", workqueue.Config{MaxAttempts: 1})
				id, err := q.Submit(t.Context(), "")
				require.NoError(t, err)
				ids[q] = id
				r, err := leaveQueue(t, leaver, "reserved", workqueue.Config{MaxAttempts: 1}).Reserve(t.Context(), time.Hour)
				require.NoError(t, err)
				// The second one is still unsent when a Leave that has no time ends the reservation.
				require.NoError(t, r.Checkpoint("begun"))
				time.Sleep(20 * time.Millisecond)
				require.NoError(t, r.Checkpoint("half"))

				began := time.Now()
				require.ErrorIs(t, leaver.Leave(tc.ctx(t)), tc.want)
				require.Less(t, time.Since(began), tc.within)
				require.ErrorIs(t, context.Cause(r.Context()), workqueue.ErrDraining)
				for q, id := range ids {
					go func() {
						_ = q.Handle(t.Context(), func(_ context.Context, task *workqueue.Task[string]) error {
							var progress string
							if _, err := task.Resume(&progress); err != nil || progress != "half" {
								return fmt.Errorf("the checkpoint is %q: %v", progress, err)
							}
							return nil
						}, workqueue.Workers{N: 1})
					}()
					res, err := q.Wait(leaveBudget(t, time.Second), id)
					require.NoError(t, err)
					require.Equal(t, []any{"done", 1}, []any{res.State, res.Attempts}, res.Err)
				}
			})
		})
	}
}

func TestFunctionsThatIgnoreLeaveKeepOnlyWhatTheyHold(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, budget := range map[string]time.Duration{"a deadline": 6 * time.Second, "no deadline": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 4)
				time.Sleep(5 * time.Second) // the fourth node becomes a standby
				lead := c.Index(c.WaitLeader(t.Context()))
				leaver, stays := c.Node(lead), c.Node((lead+1)%4)
				release, locked := make(chan struct{}), make(chan error, 2)
				stubborn := func(ctx context.Context, name string) error {
					_, err := leaver.Mutex(name).Lock(ctx)
					locked <- err
					<-release
					return nil
				}
				q := leaveQueue(t, stays, "q", workqueue.Config{})
				id := startHandler(t, q, leaveQueue(t, leaver, "q", workqueue.Config{}), workqueue.Workers{Drain: time.Second},
					func(ctx context.Context, _ *workqueue.Task[string]) error { return stubborn(ctx, "in handler") })
				startDo(leaver, "stubborn", func(ctx context.Context, _ *lock.Hold) error { return stubborn(ctx, "in Do") })
				require.NoError(t, errors.Join(<-locked, <-locked))
				startDo(leaver, "obedient", func(ctx context.Context, _ *lock.Hold) error { <-ctx.Done(); return nil })
				plain, err := leaver.Mutex("plain").Lock(t.Context())
				require.NoError(t, err)
				_, err = leaver.Election("e").Campaign(t.Context(), nil)
				require.NoError(t, err)

				left := make(chan error, 1)
				if budget == 0 {
					go func() { left <- leaver.Leave(t.Context()) }()
					time.Sleep(graceWithoutDeadline + time.Second)
					require.Empty(t, left)
				} else {
					began := time.Now()
					err := leaver.Leave(leaveBudget(t, budget))
					require.LessOrEqual(t, time.Since(began), budget)
					require.ErrorIs(t, err, context.DeadlineExceeded)
					require.ErrorContains(t, err, `handlers of queue "q" are still running`)
					require.ErrorContains(t, err, "functions under Do or Run have not returned")
					for m := range stays.Members() {
						require.False(t, m.Name == leaver.Name() && m.State.String() == "alive", "the others were told")
					}
				}
				require.Equal(t, []string{"stubborn", "in Do", "in handler"}, heldLocks(t, stays, "stubborn", "in Do", "in handler", "obedient", "plain"))
				require.ErrorIs(t, context.Cause(plain.Context()), consensus.ErrClosed)
				_, err = stays.Election("e").Leader(t.Context())
				require.ErrorIs(t, err, election.ErrNoLeader)
				s, err := stays.Status(t.Context())
				require.NoError(t, err)
				require.NotContains(t, s.Voters, leaver.Name())

				go func() {
					_ = q.Handle(t.Context(), func(context.Context, *workqueue.Task[string]) error { return nil }, workqueue.Workers{N: 1})
				}()
				_, err = q.Wait(leaveBudget(t, 5*time.Second), id)
				require.ErrorIs(t, err, context.DeadlineExceeded, "the task is not started beside its handler")
				close(release)
				res, err := q.Wait(t.Context(), id)
				require.NoError(t, err)
				require.Equal(t, []any{"done", 1}, []any{res.State, res.Attempts})
				if budget == 0 {
					require.NoError(t, <-left)
					require.Empty(t, heldLocks(t, stays, "stubborn", "in Do", "in handler"))
				}
			})
		})
	}
}

// useEverything calls each part of the API, and keeps what it acquires.
func useEverything(ctx context.Context, n *node.Node) error {
	var errs []error
	check := func(_ any, err error) { errs = append(errs, err) }
	check(n.Mutex("kept").Lock(ctx))
	check(n.Mutex("kept with TTL").Lock(ctx, lock.WithTTL(time.Minute)))
	check(nil, n.Mutex("brief").Do(ctx, func(ctx context.Context, _ *lock.Hold) error { return ctx.Err() }))
	check(n.Election("late").Campaign(ctx, nil))
	check(n.KV("").Put(ctx, "k", nil))
	check(n.Counter("c").Add(ctx, 1))
	check(nil, n.Limiter("l", limit.Limit{Rate: 10, Per: time.Second, Burst: 10}).Wait(ctx, "key", 1))
	check(nil, n.Latch("latch", 1).CountDown(ctx))
	_, _, err := once.Do(ctx, n, "once", func(context.Context, lock.Token) (int, error) { return 1, nil })
	check(nil, err)
	s, err := n.Session(ctx, time.Minute)
	check(nil, err)
	check(n.KV("").Put(ctx, "ephemeral", nil, kv.Ephemeral(s)))
	for _, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
		q, err := workqueue.Open[string](n, mode.String(), workqueue.Config{Mode: mode})
		if check(nil, err); err == nil {
			id, err := q.Submit(ctx, "")
			check(nil, err)
			check(q.Wait(ctx, id))
		}
	}
	return errors.Join(errs...)
}

func TestWhatLeaveWaitsForCanUseTheWholeAPI(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, start := range map[string]func(t *testing.T, n *node.Node, used chan<- error){
		"a handler": func(t *testing.T, n *node.Node, used chan<- error) {
			q := leaveQueue(t, n, "q", workqueue.Config{})
			startHandler(t, q, q, workqueue.Workers{Drain: time.Second}, func(ctx context.Context, _ *workqueue.Task[string]) error {
				<-ctx.Done()
				used <- useEverything(context.WithoutCancel(ctx), n)
				return nil
			})
		},
		"a reservation": func(t *testing.T, n *node.Node, used chan<- error) {
			q := leaveQueue(t, n, "q", workqueue.Config{})
			_, err := q.Submit(t.Context(), "")
			require.NoError(t, err)
			r, err := q.Reserve(t.Context(), time.Minute)
			require.NoError(t, err)
			time.AfterFunc(time.Second, func() {
				used <- errors.Join(r.Extend(time.Minute), useEverything(r.Context(), n), r.Ack(t.Context()))
			})
		},
		"a function under Do": func(t *testing.T, n *node.Node, used chan<- error) {
			startDo(n, "m", func(ctx context.Context, h *lock.Hold) error {
				<-ctx.Done()
				ctx = context.WithoutCancel(ctx)
				_, err := n.KV("").Put(ctx, "guarded", nil, kv.Guard(h))
				nested := n.Mutex("m").Do(ctx, func(ctx context.Context, _ *lock.Hold) error { return h.Verify(ctx) }, lock.Reentrant())
				used <- errors.Join(err, nested, useEverything(t.Context(), n))
				return nil
			})
		},
		"a leader": func(t *testing.T, n *node.Node, used chan<- error) {
			leading := make(chan struct{})
			go func() {
				_ = n.Election("e").Run(t.Context(), func(ctx context.Context, l *election.Leadership) error {
					close(leading)
					<-l.Context().Done()
					ctx = context.WithoutCancel(ctx)
					used <- errors.Join(l.Announce(ctx, []byte("bye")), useEverything(ctx, n))
					return nil
				})
			}()
			<-leading
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 3)
				stays, used := c.Node(1), make(chan error, 1)
				for _, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
					q := leaveQueue(t, stays, mode.String(), workqueue.Config{Mode: mode})
					go func() {
						_ = q.Handle(t.Context(), func(context.Context, *workqueue.Task[string]) error { return nil }, workqueue.Workers{N: 1})
					}()
				}
				start(t, c.Node(0), used)
				left := c.Node(0).Leave(leaveBudget(t, 20*time.Second))
				require.NoError(t, <-used)
				require.NoError(t, left)
				require.Empty(t, heldLocks(t, stays, "m", "kept", "kept with TTL"))
				_, err := stays.Election("late").Leader(t.Context())
				require.ErrorIs(t, err, election.ErrNoLeader)
				_, err = stays.KV("").Get(t.Context(), "ephemeral")
				require.ErrorIs(t, err, kv.ErrNotFound)
			})
		})
	}
}

func TestLoopsThatLockAgainDoNotKeepLeaveFromFinishing(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		n, ended := c.Node(0), make(chan error, 4)
		loop := func(try func() error) {
			go func() {
				err := try()
				for ; err == nil; err = try() {
				}
				ended <- err
			}()
		}
		// Two of them share a lock, so that one always waits while the other runs.
		for _, name := range []string{"a", "a", "b"} {
			loop(func() error {
				return n.Mutex(name).Do(t.Context(), func(ctx context.Context, _ *lock.Hold) error {
					<-ctx.Done()
					time.Sleep(100 * time.Millisecond)
					return nil
				})
			})
		}
		terms := 0
		loop(func() error {
			l, err := n.Election("e").Campaign(t.Context(), nil)
			if err != nil {
				return err
			}
			terms++
			<-l.Context().Done()
			return l.Resign(t.Context())
		})
		startDo(n, "slow", func(ctx context.Context, _ *lock.Hold) error { <-ctx.Done(); time.Sleep(time.Second); return nil })
		time.Sleep(time.Second)
		began := time.Now()
		require.NoError(t, n.Leave(t.Context()))
		require.Less(t, time.Since(began), graceWithoutDeadline+4*time.Second)
		for range cap(ended) {
			require.ErrorIs(t, <-ended, consensus.ErrClosed)
		}
		require.Equal(t, 1, terms, "a node that leaves is not elected again")
		require.Empty(t, heldLocks(t, c.Node(1), "a", "b", "slow"))
	})
}

func TestOtherNodesFinishTheVolatileTasksOfANodeThatLeaves(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		cfg, done := workqueue.Config{Mode: workqueue.Volatile}, make(chan struct{}, 10)
		worker, origin := leaveQueue(t, c.Node(1), "q", cfg), leaveQueue(t, c.Node(0), "q", cfg)
		go func() {
			_ = worker.Handle(t.Context(), func(context.Context, *workqueue.Task[string]) error {
				time.Sleep(300 * time.Millisecond)
				done <- struct{}{}
				return nil
			}, workqueue.Workers{N: 1})
		}()
		for range cap(done) {
			_, err := origin.Submit(t.Context(), "")
			require.NoError(t, err)
		}
		require.NoError(t, c.Node(0).Leave(leaveBudget(t, 20*time.Second)))
		require.Len(t, done, cap(done))
	})
}

func TestLeaveWithoutAQuorumDoesNotWaitForItsDeadline(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(func(_ int, c *node.Config) { c.SessionTTL = time.Hour }))
		n := c.Node(0)
		q := leaveQueue(t, n, "q", workqueue.Config{Lease: time.Hour})
		startHandler(t, q, q, workqueue.Workers{Drain: time.Hour}, func(ctx context.Context, _ *workqueue.Task[string]) error {
			<-ctx.Done()
			return ctx.Err()
		})
		done := startDo(n, "m", func(ctx context.Context, _ *lock.Hold) error { <-ctx.Done(); return nil })
		c.Crash(1, 2)
		began := time.Now()
		require.NoError(t, n.Leave(leaveBudget(t, time.Hour)))
		require.Less(t, time.Since(began), 10*time.Second)
		require.NoError(t, <-done)
	})
}

func TestStoppingAllNodesAtOnceCostsARunningTaskNothing(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		q := leaveQueue(t, c.Node(0), "q", workqueue.Config{})
		id := startHandler(t, q, q, workqueue.Workers{}, func(ctx context.Context, _ *workqueue.Task[string]) error {
			<-ctx.Done()
			time.Sleep(time.Second)
			return ctx.Err()
		})
		left := make(chan error, 3)
		for i := range 3 {
			go func() { left <- c.Node(i).Leave(leaveBudget(t, 20*time.Second)) }()
		}
		require.NoError(t, errors.Join(<-left, <-left, <-left))
		c.Restart(0, 1, 2)
		r, err := leaveQueue(t, c.Node(0), "q", workqueue.Config{}).Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		require.Equal(t, []any{id, 1}, []any{r.ID, r.Attempt})
		require.NoError(t, r.Ack(t.Context()))
	})
}
