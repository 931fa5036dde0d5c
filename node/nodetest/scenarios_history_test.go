package nodetest_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// shift is one claim of a task as its worker has seen it.
type shift struct {
	node         int
	claim        lock.Token
	began, ended time.Time
}

// roster is who worked at what, by task.
type roster struct {
	mu     sync.Mutex // guards what follows
	shifts map[workqueue.TaskID][]*shift
}

// handler works for as long as the task says, and then says that it is done, whatever became of
// its claim: that must not count if the claim was lost.
func (r *roster) handler(node int) workqueue.Handler[time.Duration] {
	return func(ctx context.Context, t *workqueue.Task[time.Duration]) error {
		takes := t.Payload
		if t.Attempt > 1 { // or the long ones would lose three workers, and be dead for it
			takes = min(takes, 10*time.Millisecond)
		}
		s := &shift{node: node, claim: t.Claim, began: time.Now()}
		r.mu.Lock()
		r.shifts[t.ID] = append(r.shifts[t.ID], s)
		r.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(takes):
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		s.ended = time.Now()
		return t.SetResult(uint64(t.Claim))
	}
}

// check returns the last claim of each task, once all handlers have returned.
func (r *roster) check(t *testing.T) map[workqueue.TaskID]lock.Token {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := map[workqueue.TaskID]lock.Token{}
	for id, all := range r.shifts {
		slices.SortFunc(all, func(a, b *shift) int { return int(int64(a.claim) - int64(b.claim)) })
		for i, s := range all[1:] {
			before := all[i]
			require.Greater(t, s.claim, before.claim)
			require.False(t, s.began.Before(before.ended), "task %s: n%d began %v before n%d had stopped", id, s.node, before.ended.Sub(s.began), before.node)
		}
		last[id] = all[len(all)-1].claim
	}
	return last
}

// disturb does one kind of harm to the voters, and undoes it.
func disturb(t *testing.T, c *nodetest.Cluster, rng *rand.Rand, restarted func(i int)) {
	victim := rng.IntN(3)
	if rng.IntN(2) == 0 {
		victim = c.Index(c.WaitLeader(t.Context()))
	}
	length := time.Duration(rng.IntN(8000)) * time.Millisecond // up to two leases
	switch rng.IntN(5) {
	case 0:
		c.Crash(victim)
		time.Sleep(length)
		c.Restart(victim)
		restarted(victim)
	case 1:
		other := (victim + 1) % 3
		c.Crash(victim, other)
		time.Sleep(length)
		c.Restart(victim, other)
		restarted(victim)
		restarted(other)
	case 2:
		c.Isolate(victim)
		time.Sleep(length)
		c.Heal()
	case 3:
		c.Pause(victim, length)
		time.Sleep(length)
	case 4:
		_ = c.Node(3).Admin().Transfer(t.Context(), fmt.Sprint("n", (victim+1)%3))
	}
	time.Sleep(time.Duration(rng.IntN(1000)) * time.Millisecond)
}

// Nodes crash, are cut off and paused, leaders change, and in the middle the cluster goes back to
// a backup. A task whose submit was answered is done, once since the backup, and never has two
// workers; only what was submitted between the backup and its return is gone. With -full there are
// more histories.
func TestTheHistoryOfAQueueIsRightWhateverHappensAroundIt(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for seed := range uint64(repeats(testsize.Pick(1, 3), 40)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rng := rand.New(rand.NewPCG(seed, 1))
				c := nodetest.New(t, 4, nodetest.Configure(clients), nodetest.Configure(short)) // n3 submits, and only it
				r := &roster{shifts: map[workqueue.TaskID][]*shift{}}
				cfg := workqueue.Config{Lease: 4 * time.Second}
				work := func(i int) { handle(t, c.Node(i), cfg, workqueue.Workers{N: 4}, r.handler(i)) }
				for i := range 3 {
					work(i)
				}
				q, err := workqueue.Open[time.Duration](c.Node(3), "jobs", cfg)
				require.NoError(t, err)

				// load submits while the cluster is disturbed, and returns what was acknowledged.
				load := func(rounds int) (ids []workqueue.TaskID) {
					ctx, cancel := context.WithCancel(t.Context())
					var wg sync.WaitGroup
					wg.Go(func() {
						for k := 0; ctx.Err() == nil; k++ {
							takes := time.Duration(k%20) * time.Millisecond
							if k%100 == 0 {
								takes = 10 * time.Second // longer than two leases
							}
							if id, err := q.Submit(ctx, takes); err == nil {
								ids = append(ids, id)
							}
							time.Sleep(20 * time.Millisecond)
						}
					})
					for range rounds {
						disturb(t, c, rng, work)
					}
					cancel()
					wg.Wait()
					return ids
				}
				ids := load(5)
				backup := save(t, c, 3)
				gone := load(3)
				require.NoError(t, c.Node(3).Admin().Restore(t.Context(), bytes.NewReader(backup)))
				ids = append(ids, load(5)...)
				require.Greater(t, len(ids), 500)
				require.NotEmpty(t, gone)

				done := map[workqueue.TaskID]lock.Token{}
				for _, id := range ids {
					res, err := q.Wait(t.Context(), id)
					require.NoError(t, err, "task %s is lost", id)
					// Three crashes in a row can each hit the node that has the task, which makes it a
					// dead letter (protocol 26). It must still be whole, and run when it is redriven.
					if res.State == "dead" {
						require.ErrorContains(t, res.Into(new(uint64)), "its worker was lost 3 times")
						redriven, err := q.Redrive(t.Context(), workqueue.Filter{IDs: []workqueue.TaskID{id}})
						require.NoError(t, err)
						require.Equal(t, 1, redriven)
						res, err = q.Wait(t.Context(), id)
						require.NoError(t, err)
					}
					var claim uint64
					require.NoError(t, res.Into(&claim))
					done[id] = lock.Token(claim)
				}
				time.Sleep(time.Minute) // whoever still works at what is gone has stopped
				last := r.check(t)
				for id, claim := range done {
					require.Equal(t, last[id], claim, "task %s began again after it was done", id)
				}
				for _, id := range gone {
					_, err := q.Wait(t.Context(), id)
					require.ErrorIs(t, err, workqueue.ErrNotFound)
				}
			})
		})
	}
}
