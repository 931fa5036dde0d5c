package nodetest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/transport/memnet"
	"github.com/clatter-go/clatter/workqueue"
)

// These tests run in fake time, in which only the links limit the rate.

// slim is a link of 2 Mbit/s. A faster one would only make the tests more expensive.
var slim = memnet.Rule{Delay: time.Millisecond, Rate: 250_000}

func TestOverloadCostsOnlyTheExcess(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const size = 2000
	capacity := float64(slim.Rate) / size

	write := func(_ *testing.T, c *webCluster) webCall { return putBytes(c.follower, size) }
	writeEverywhere := func(_ *testing.T, c *webCluster) webCall {
		return inTurn(putBytes(c.Node(0), size), putBytes(c.Node(1), size), putBytes(c.Node(2), size), putBytes(c.client, size))
	}
	submit := func(t *testing.T, c *webCluster) webCall { return submitBytes(t, c.follower, "q", size) }
	read := func(t *testing.T, c *webCluster) webCall {
		require.NoError(t, putBytes(c.client, size)(t.Context(), 0))
		return func(ctx context.Context, _ int) error { return errorOf(c.client.KV("").Get(ctx, "0")) }
	}

	for name, row := range map[string]struct {
		times   float64 // the capacity
		prepare func(*testing.T, *webCluster) webCall
	}{
		"slightly too many writes": {1.5, write},
		"far too many writes":      {5, write},
		"writes of all nodes":      {3, writeEverywhere},
		"submits":                  {5, submit},
		"reads":                    {5, read},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newWebCluster(t, nearby)
				call := disconnecting(time.Second, row.prepare(t, c))
				c.SetLinks(slim)

				share := goodput(t.Context(), row.times*capacity, call) / capacity
				t.Logf("at %v times the capacity, %.2f of it succeeds in time", row.times, share)
				require.Greater(t, share, 0.6)
			})
		})
	}
}

// The link skips the abandoned calls that it has not written yet, which keeps the delay below half a second.
func TestOverloadWithShortDeadlinesCostsOnlyTheExcess(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const size, rate = 20_000, 1_250_000
		c := newWebCluster(t, nearby)
		put := disconnecting(250*time.Millisecond, putBytes(c.follower, size))
		c.SetLinks(memnet.Rule{Delay: time.Millisecond, Rate: rate})

		const capacity = float64(rate) / size
		require.Greater(t, goodput(t.Context(), 1.5*capacity, put)/capacity, 0.6)
	})
}

// Each command of these submits takes 100 ms to send, which is no jitter and must not make room for more.
func TestALockPassesAFloodOfSubmitsThatBeganWithAStall(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, memnet.Rule{Delay: time.Millisecond, Rate: 1_250_000})
		submit := submitBytes(t, c.Node(c.leader), "q", 2000)
		c.stall(200 * time.Millisecond)
		require.NoError(t, submit(t.Context(), 0))

		var flood sync.WaitGroup
		defer flood.Wait()
		flood.Go(func() { patientRate(t, 300, submit) })
		time.Sleep(2 * time.Second)

		const locks = 10
		began := time.Now()
		for i := range locks {
			require.NoError(t, lockOneOf(c.client, 1)(t.Context(), i))
		}
		require.Less(t, time.Since(began)/locks, 270*time.Millisecond)
	})
}

func TestOverloadStarvesNobodyAndKeepsReleasesBehindTheirWrites(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, slim)
		n := c.follower
		var flood sync.WaitGroup
		defer flood.Wait()
		flood.Go(func() { goodput(t.Context(), 600, disconnecting(time.Second, putBytes(n, 2000))) })
		time.Sleep(4 * time.Second)

		began := time.Now()
		require.NoError(t, putBytes(n, 2000)(t.Context(), 0))
		require.Less(t, time.Since(began), 2500*time.Millisecond, "a caller without a deadline")

		hold, err := n.Mutex("m").Lock(t.Context())
		require.NoError(t, err)
		guarded := kv.Guard(hold)
		flood.Go(func() { assert.NoError(t, errorOf(n.KV("").Put(t.Context(), "guarded", nil, guarded))) })
		time.Sleep(time.Millisecond)
		require.NoError(t, hold.Unlock(t.Context()))
	})
}

// Abandoned calls can make a gate cut what is in flight. That must not cost the rate of the other callers where
// answers are slow for another reason.
func TestAbandonedCallsDoNotSlowDownOthersOnASlowPath(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, slowDown := range map[string]func(*webCluster){
		"distant leader": func(c *webCluster) { c.SetLinks(memnet.Rule{Delay: 40 * time.Millisecond}) },
		"slow disks": func(c *webCluster) {
			for i := range 3 {
				slowSyncs(c.Disk(i), 60*time.Millisecond)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newWebCluster(t, nearby)
				slowDown(c)
				put := inTurn(putBytes(c.follower, 500), submitBytes(t, c.follower, "q", 10))
				alone := patientRate(t, 200, put)

				var others sync.WaitGroup
				others.Go(func() {
					arrivals(t.Context(), 3000, 500, func(ctx context.Context, i int) {
						_ = disconnecting(time.Duration(i%160)*time.Millisecond, put)(ctx, i)
					})
				})
				beside := patientRate(t, 200, put)
				others.Wait()

				t.Logf("%.0f calls a second alone, and %.0f beside abandoned ones", alone, beside)
				require.Greater(t, beside, 0.85*alone)
			})
		})
	}
}

func TestCallersNearTheirDeadlineRecoverFromAStall(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, slim)
		put, began := disconnecting(time.Second, putBytes(c.follower, 2000)), time.Now()
		time.AfterFunc(time.Second, func() { c.stall(2 * time.Second) })

		// These callers fill the link, and each waits for about 0.6 s.
		allAtOnce(t, 60, func(ctx context.Context, i int) error {
			for time.Since(began) < 14*time.Second {
				recovered := time.Since(began) > 8*time.Second
				if err := put(ctx, i); err != nil && recovered {
					return err
				}
			}
			return nil
		})
	})
}

// What a queue has learned about the time of a commit is wrong after each of these faults.
func TestSubmitsRecoverWhileTheyKeepArriving(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	const length = 3 * time.Second // of each fault, which begins after 1 s or at once

	for name, fault := range map[string]func(*webCluster) *node.Node{
		"the submitter loses the lead": func(c *webCluster) *node.Node {
			time.AfterFunc(time.Second, func() { c.Pause(c.leader, length) })
			return c.Node(c.leader)
		},
		"the first submit meets a stall": func(c *webCluster) *node.Node {
			c.stall(length)
			return c.follower
		},
		"the disks are slower after a stall": func(c *webCluster) *node.Node {
			time.AfterFunc(time.Second, func() {
				c.stall(length)
				for i := range 3 {
					slowSyncs(c.Disk(i), 40*time.Millisecond)
				}
			})
			return c.follower
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const rate, recovered = 500, 9
				c := newWebCluster(t, memnet.Rule{Delay: 10 * time.Millisecond})
				submit := disconnecting(time.Second, submitBytes(t, fault(c), "q", 10))

				errs := make([]error, rate*(recovered+1))
				arrivals(t.Context(), len(errs), rate, func(ctx context.Context, i int) { errs[i] = submit(ctx, i) })
				for _, err := range errs[rate*recovered:] {
					require.NoError(t, err)
				}
			})
		})
	}
}

func TestABacklogOfSubmitsWithAOnceKeyDoesNotBlockOtherQueues(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newWebCluster(t, memnet.Rule{Delay: time.Millisecond, Rate: 1_250_000})
		q, err := workqueue.Open[[]byte](c.follower, "import", workqueue.Config{})
		require.NoError(t, err)

		var backlog sync.WaitGroup
		defer backlog.Wait()
		for i := range 800 {
			backlog.Go(func() {
				assert.NoError(t, errorOf(q.Submit(t.Context(), make([]byte, 5000), workqueue.OnceKey(fmt.Sprint(i)))))
			})
		}
		time.Sleep(500 * time.Millisecond)

		require.NoError(t, disconnecting(time.Second, submitBytes(t, c.follower, "other", 10))(t.Context(), 0))
	})
}
