package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// handle handles the queue "jobs" on a node until the test ends or the node does.
func handle[T any](t *testing.T, n *node.Node, cfg workqueue.Config, w workqueue.Workers, h workqueue.Handler[T]) *workqueue.Queue[T] {
	t.Helper()
	q, err := workqueue.Open[T](n, "jobs", cfg)
	require.NoError(t, err)
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := q.Handle(t.Context(), h, w); err != nil && !errors.Is(err, consensus.ErrClosed) {
			t.Errorf("handle on %s: %v", n.Name(), err)
		}
	})
	t.Cleanup(wg.Wait)
	return q
}

// diary is what handlers did, by what they were given.
type diary struct {
	mu   sync.Mutex // guards what follows
	runs map[string][]run
}

type run struct {
	node    string
	attempt int
	began   time.Time
}

func (d *diary) add(what string, r run) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.runs == nil {
		d.runs = map[string][]run{}
	}
	r.began = time.Now()
	d.runs[what] = append(d.runs[what], r)
}

func (d *diary) of(what string) []run {
	d.mu.Lock()
	defer d.mu.Unlock()
	return append([]run(nil), d.runs[what]...)
}

func TestTasksGoWhereTheirLabelsAre(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(func(i int, cfg *node.Config) {
			cfg.Zone = fmt.Sprint("z", i)
			if i == 2 {
				cfg.Labels = map[string]string{"gpu": "a100"}
			}
		}))
		var saw diary
		var q *workqueue.Queue[string]
		for i := range 3 {
			q = handle(t, c.Node(i), workqueue.Config{}, workqueue.Workers{N: 1}, func(_ context.Context, task *workqueue.Task[string]) error {
				saw.add(task.Payload, run{node: fmt.Sprint("n", i)})
				time.Sleep(10 * time.Millisecond)
				return nil
			})
		}
		var ids []workqueue.TaskID
		submit := func(what string, labels map[string]string, hard bool) {
			id, err := q.Submit(t.Context(), what, workqueue.Affinity(labels, hard))
			require.NoError(t, err)
			ids = append(ids, id)
		}
		for range 10 {
			submit("gpu", map[string]string{"gpu": "a100"}, true)
			submit("n0", map[string]string{"node": "n0"}, true)
			submit("z1", map[string]string{"zone": "z1"}, true)
			submit("soft", map[string]string{"gpu": "none"}, false)
		}
		for _, id := range ids {
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, "done", r.State)
		}
		for what, node := range map[string]string{"gpu": "n2", "n0": "n0", "z1": "n1"} {
			require.Len(t, saw.of(what), 10)
			for _, r := range saw.of(what) {
				require.Equal(t, node, r.node, what)
			}
		}
		require.Len(t, saw.of("soft"), 10, "nobody has the label, so anybody will do")
		// While nobody has the label a hard one waits, and its deadline ends that.
		id, err := q.Submit(t.Context(), "never", workqueue.Affinity(map[string]string{"gpu": "none"}, true), workqueue.Deadline(time.Now().Add(time.Minute)))
		require.NoError(t, err)
		r, err := q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, "dead", r.State)
		require.Equal(t, "deadline", r.Err)
	})
}

func TestTasksAreSubmittedWithTheirTransactionOrNotAtAll(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3, nodetest.Configure(short))
		var qs []*workqueue.Queue[string]
		for i := range 3 {
			q, err := workqueue.Open[string](c.Node(i), "jobs", workqueue.Config{})
			require.NoError(t, err)
			qs = append(qs, q)
		}
		// Each counts itself and submits a task in one step, while leaders are lost.
		var writers sync.WaitGroup
		var mu sync.Mutex
		var told []workqueue.TaskID
		unsure := 0
		for i := range 3 {
			writers.Go(func() {
				for range 60 {
					var id workqueue.TaskID
					ctx, cancel := context.WithTimeout(t.Context(), 700*time.Millisecond)
					_, err := c.Node(i).KV("orders/").Txn(ctx, func(tx *kv.Tx) error {
						now, err := tx.Get("count")
						if err != nil && !errors.Is(err, kv.ErrNotFound) {
							return err
						}
						tx.Put("count", append(now.Value, 'x'))
						_, err = qs[i].Submit(ctx, string(append(now.Value, 'x')), workqueue.InTx(tx, &id))
						return err
					})
					cancel()
					if errors.Is(err, consensus.ErrUnknown) {
						_, err = consensus.Retry[kv.Rev](t.Context(), err)
					}
					mu.Lock()
					switch {
					case err == nil && id != "":
						told = append(told, id)
					case err == nil:
						t.Error("committed, and no id")
					case errors.Is(err, consensus.ErrUnknown):
						unsure++
					}
					mu.Unlock()
					time.Sleep(20 * time.Millisecond)
				}
			})
		}
		for range 5 {
			time.Sleep(400 * time.Millisecond)
			c.Isolate(c.Index(c.WaitLeader(t.Context())))
			time.Sleep(1500 * time.Millisecond)
			c.Heal()
		}
		writers.Wait()
		count, err := c.Node(0).KV("orders/").Get(t.Context(), "count")
		require.NoError(t, err)
		all := submitted(t, qs[1])
		require.Len(t, all, len(count.Value), "a task for each count")
		for i := range count.Value {
			require.Equal(t, 1, all[string(count.Value[:i+1])])
		}
		require.Greater(t, len(told), 60)
		require.LessOrEqual(t, len(count.Value)-len(told), unsure)
		for x, err := range qs[0].List(t.Context(), workqueue.Filter{IDs: told}) {
			require.NoError(t, err)
			require.Equal(t, "ready", x.State)
		}
	})
}

func TestAQueueThatRefusesRefusesTheTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Single(t)
		q, err := workqueue.Open[string](n, "jobs", workqueue.Config{MaxReady: 2})
		require.NoError(t, err)
		submit := func(tasks int, opts ...workqueue.TaskOption) (ids []workqueue.TaskID, err error) {
			_, err = n.KV("").Txn(t.Context(), func(tx *kv.Tx) error {
				tx.Put("k", fmt.Append(nil, tasks))
				ids = make([]workqueue.TaskID, tasks)
				for i := range ids {
					if id, err := q.Submit(t.Context(), "x", append(opts, workqueue.InTx(tx, &ids[i]))...); err != nil || id != "" {
						return errors.Join(err, errors.New("an id before the commit"))
					}
				}
				return nil
			})
			return ids, err
		}
		_, err = submit(3)
		require.ErrorIs(t, err, workqueue.ErrFull)
		_, err = submit(1, workqueue.After("dfff"))
		require.ErrorIs(t, err, workqueue.ErrNotFound)
		_, err = n.KV("").Get(t.Context(), "k")
		require.ErrorIs(t, err, kv.ErrNotFound)
		ids, err := submit(2, workqueue.Unique("once", time.Hour))
		require.NoError(t, err)
		require.Equal(t, ids[0], ids[1], "a key that is taken gives the id of who has it")
		s, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, 1, s.Ready)
		_, err = n.KV("").Txn(t.Context(), func(tx *kv.Tx) error { // without a key
			_, err := q.Submit(t.Context(), "x", workqueue.InTx(tx))
			return err
		})
		require.NoError(t, err)
		_, err = n.KV("").Txn(t.Context(), func(tx *kv.Tx) error {
			_, err := q.SubmitAll(t.Context(), func(yield func(string, []workqueue.TaskOption) bool) {
				yield("x", []workqueue.TaskOption{workqueue.InTx(tx)})
			})
			return err
		})
		require.ErrorIs(t, err, consensus.ErrInvalid)
		for _, o := range [][]workqueue.TaskOption{{workqueue.InTx(nil)}, {workqueue.InTx(&kv.Tx{}, nil)}, {workqueue.InTx(&kv.Tx{}), workqueue.OnceKey("k")}} {
			_, err := q.Submit(t.Context(), "x", o...)
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
	})
}

func TestDelayedTasksStartWithin20ms(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		var saw diary
		var q *workqueue.Queue[string]
		for i := range 3 {
			q = handle(t, c.Node(i), workqueue.Config{}, workqueue.Workers{N: 4}, noted(&saw, "", 0))
		}
		due := map[string]time.Time{}
		for i := range 200 {
			what := fmt.Sprint(i)
			due[what] = time.Now().Add(time.Second + time.Duration(i*i)*time.Millisecond/3)
			_, err := q.Submit(t.Context(), what, workqueue.At(due[what]))
			require.NoError(t, err)
		}
		time.Sleep(20 * time.Second)
		for what, at := range due {
			runs := saw.of(what)
			require.Len(t, runs, 1)
			require.Less(t, runs[0].began.Sub(at), 20*time.Millisecond)
			require.False(t, runs[0].began.Before(at))
		}
	})
}

// Whatever a lost worker had starts elsewhere within 1.1 leases and a second, also if it led the
// cluster: the rest of the second is for an election then.
func TestALostWorkersTaskStartsElsewhereWhenItsLeaseIsOver(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, led := range []bool{false, true} {
		t.Run(fmt.Sprint("led=", led), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := nodetest.New(t, 3, nodetest.Configure(short))
				lead := c.Index(c.WaitLeader(t.Context()))
				lost, heir := (lead+1)%3, (lead+2)%3
				cfg := workqueue.Config{Lease: 4 * time.Second}
				most := cfg.Lease*11/10 + time.Second
				if led {
					lost = lead
				}
				started := make(chan time.Time, 1)
				hold := func(ctx context.Context, _ *workqueue.Task[string]) error {
					started <- time.Now()
					<-ctx.Done()
					return ctx.Err()
				}
				q := handle(t, c.Node(lost), cfg, workqueue.Workers{N: 1}, hold)
				_, err := q.Submit(t.Context(), "x")
				require.NoError(t, err)
				<-started
				handle(t, c.Node(heir), cfg, workqueue.Workers{N: 1}, hold)
				time.Sleep(10 * time.Second) // somewhere between two renewals
				c.Kill(lost)
				died := time.Now()
				require.LessOrEqual(t, (<-started).Sub(died), most)
			})
		})
	}
}

// Who waits for a task hears of its end by a watch, which may be late: the news of a death that
// an operator has mended is no result any more.
func TestWaitAfterARedriveTellsTheNewEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 3)
		fail := make(chan struct{}) // only then, so that Wait hears of it by the watch
		q := handle(t, c.Node(0), workqueue.Config{MaxAttempts: 1}, workqueue.Workers{N: 1}, func(ctx context.Context, _ *workqueue.Task[int]) error {
			select {
			case <-fail:
			case <-ctx.Done():
			}
			return errors.New("no such table")
		})
		id, err := q.Submit(t.Context(), 0)
		require.NoError(t, err)
		for range 5 {
			ended := make(chan string, 1)
			go func() {
				r, err := q.Wait(t.Context(), id)
				ended <- fmt.Sprint(r.State, " ", err)
			}()
			time.Sleep(100 * time.Millisecond)
			require.Empty(t, ended, "it is running")
			fail <- struct{}{}
			require.Equal(t, "dead <nil>", <-ended)
			_, err = q.Redrive(t.Context(), workqueue.Filter{})
			require.NoError(t, err)
		}
	})
}

// A durable one pays with one attempt at most, a volatile one that snoozes with none.
func TestTasksThatNeedTheClusterOutliveALossOfItsQuorum(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for mode, attempts := range map[workqueue.Mode]int{workqueue.Durable: 2, workqueue.Volatile: 1} {
		synctest.Test(t, func(t *testing.T) {
			c := nodetest.New(t, 3)
			n, failed := c.Node(0), 0
			q := handle(t, n, workqueue.Config{Mode: mode, MaxAttempts: attempts}, workqueue.Workers{N: 1}, func(ctx context.Context, _ *workqueue.Task[string]) error {
				time.Sleep(5 * time.Second)
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				_, err := n.KV("").Put(ctx, "k", nil)
				if errors.Is(err, consensus.ErrNoQuorum) {
					failed++
					if mode == workqueue.Volatile {
						return workqueue.Snooze(10 * time.Second)
					}
				}
				return err
			})
			id, err := q.Submit(t.Context(), "")
			require.NoError(t, err)
			time.Sleep(time.Second)
			c.Partition([]int{0}, []int{1}, []int{2})
			time.Sleep(3 * time.Minute)
			c.Heal()
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, "done", r.State, r.Err)
			require.Positive(t, failed)
		})
	}
}
