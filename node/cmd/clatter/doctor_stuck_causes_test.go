package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue"
)

func (c tightCluster) requireRoom() {
	c.Helper()
	require.NoError(c, submitBytes(c.Context(), c.queue("new", workqueue.Config{}), bulkBytes))
}

func (c tightCluster) requireNoRoom() {
	c.Helper()
	require.ErrorIs(c, submitBytes(c.Context(), c.queue("new", workqueue.Config{}), 900_000), workqueue.ErrFull)
}

func TestOnlyRefusedTasksMakeARefilledBacklogStuck(t *testing.T) {
	testsize.Large(t)
	for name, test := range map[string]struct {
		end           func(refusal error) error // of the tasks that never finish
		fanOut, stuck bool
	}{
		"tasks that fail":            {fanOut: true, end: func(error) error { return errors.New("the partner is down") }},
		"tasks that snooze":          {fanOut: true, end: func(error) error { return workqueue.Snooze(10 * time.Second) }},
		"loops that return refusals": {stuck: true, end: func(err error) error { return err }},
		"loops that quote refusals":  {stuck: true, end: func(err error) error { return errors.New(err.Error()) }},
		"loops that snooze":          {stuck: true, end: func(error) error { return workqueue.Snooze(10 * time.Second) }},
	} {
		t.Run(name, func(t *testing.T) {
			onPlatform(t, func(p *platform) {
				c := p.tightCluster(1)
				mail, pages := c.queue("mail", workqueue.Config{}), c.queue("pages", workqueue.Config{})
				idle := c.queue("idle", workqueue.Config{
					MaxAttempts: 1000, Backoff: func(int, error) time.Duration { return 20 * time.Second },
				})
				for _, q := range []*bulkQueue{idle, idle, pages, pages} {
					require.NoError(p, submitBytes(p.Context(), q, bulkBytes*2/3))
				}

				first, err := pages.Reserve(p.Context(), time.Hour)
				require.NoError(p, err)
				c.fillQueue(first.Context(), mail)
				require.NoError(p, first.Ack(p.Context()))

				c.handle(mail, taking(30*time.Second))
				c.handle(idle, func(ctx context.Context, _ *bulkTask) error {
					if test.fanOut {
						return test.end(nil)
					}
					if err := submitBytes(ctx, mail, bulkBytes); err != nil {
						return test.end(err)
					}
					return test.end(submitBytes(ctx, idle, 4*bulkBytes)) // which never fits
				})
				c.handle(pages, func(ctx context.Context, _ *bulkTask) error {
					if !test.fanOut {
						return nil
					}
					if err := submitBytes(ctx, mail, bulkBytes); err != nil {
						return err
					}
					return submitBytes(ctx, pages, 0)
				})

				time.Sleep(12 * time.Minute)
				c.requireNoRoom()
				require.Equal(p, test.stuck, strings.Contains(c.first.log.String(), stuckLine))
			})
		})
	}
}

func TestASmallCacheThatIsRenewedDoesNotHideAStuckCluster(t *testing.T) {
	testsize.Large(t)
	for name, renewed := range map[string]bool{"renewed": true, "left to expire": false} {
		t.Run(name, func(t *testing.T) {
			onPlatform(t, func(p *platform) {
				c := p.tightCluster(1)
				load := func() {
					for i := range 2 {
						_, err := c.first.KV("cache/").Put(p.Context(), fmt.Sprint(i), make([]byte, 1<<20), kv.TTL(20*time.Minute))
						require.NoError(p, err)
					}
				}
				load()
				q := c.queue("q", workqueue.Config{})
				c.fillQueue(p.Context(), q)
				c.handle(q, func(context.Context, *bulkTask) error { return workqueue.Dead(context.Canceled) })

				for range 3 {
					time.Sleep(4 * time.Minute)
					if renewed {
						load()
					}
				}
				c.requireNoRoom()
				require.Equal(p, renewed, strings.Contains(c.first.log.String(), stuckLine))
			})
		})
	}
}

// fillWithWindows fills the cluster with the unique keys of tasks that have succeeded, and stops their worker.
func (c tightCluster) fillWithWindows(window time.Duration) {
	q := c.queue("mail", workqueue.Config{})
	ctx, stop := context.WithCancel(c.Context())
	defer stop()
	go func() { _ = q.Handle(ctx, taking(0), workqueue.Workers{N: 100}) }() // it ends with ctx

	c.fill(func(batch int) error {
		time.Sleep(time.Second)
		_, err := q.SubmitAll(ctx, func(yield func([]byte, []workqueue.TaskOption) bool) {
			for i := range 500 {
				if !yield(nil, []workqueue.TaskOption{workqueue.Unique(fmt.Sprintf("%0240d/%d", batch, i), window)}) {
					return
				}
			}
		})
		return err
	})
	time.Sleep(10 * time.Second)
}

func TestAdviceFreesTheUniqueWindowsOfFinishedTasks(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		c := p.tightCluster(1)
		c.fillWithWindows(24 * time.Hour)

		f := c.awaitStuck()
		require.Regexp(p, `The unique keys of the finished tasks of queue "mail" hold [23]\.\d MiB`, f.Problem)
		require.NotContains(p, f.Problem, "Other records")
		require.Regexp(p, `Wait until the Unique windows end.*limits set.*queues delete --help`, f.Action)
		require.Contains(p, c.first.log.String(), "unique keys of the finished tasks")

		c.ok(c.first, "tasks", "purge", "mail", "--state", "done", "--yes")
		c.requireNoRoom()
		c.ok(c.first, "queues", "delete", "mail", "--yes")
		require.NoError(p, submitBytes(p.Context(), c.queue("new", workqueue.Config{}), 900_000))
	})
}

func TestUniqueWindowsThatEndSoonAreNotAStuckCluster(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		c := p.tightCluster(1)
		c.fillWithWindows(15 * time.Minute)

		time.Sleep(12 * time.Minute)
		c.requireNoRoom()
		time.Sleep(4 * time.Minute)
		c.requireRoom()
		require.NotContains(p, c.first.log.String(), stuckLine)
	})
}

func TestAdviceFreesExpiredTasks(t *testing.T) {
	testsize.Large(t)
	for _, command := range [][]string{{"tasks", "redrive", "q", "--expired"}, {"tasks", "purge", "q", "--all"}} {
		t.Run(command[1], func(t *testing.T) {
			onPlatform(t, func(p *platform) {
				c := p.tightCluster(1)
				q := c.queue("q", workqueue.Config{})
				c.fill(func(int) error {
					_, err := q.Submit(p.Context(), make([]byte, bulkBytes), workqueue.ExpireAfter(time.Second))
					return err
				})

				f := c.awaitStuck()
				require.Contains(p, f.Problem, "MiB are expired tasks")
				require.Regexp(p, `tasks redrive q --expired'.*tasks purge --help`, f.Action)
				require.NotContains(p, f.Action, "tasks redrive q --all")

				c.handle(q, taking(0))
				c.ok(c.first, append(command, "--yes")...)
				time.Sleep(time.Minute)
				c.requireRoom()
			})
		})
	}
}

func TestAdviceFreesTheResultsOfOnce(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		c := p.tightCluster(1)
		c.ok(c.first, "kv", "del", "--prefix", "ballast/", "--yes")
		fill := func(opts ...once.Option) {
			result := func(context.Context, lock.Token) ([]byte, error) { return make([]byte, 700_000), nil }
			c.fill(func(i int) error {
				_, _, err := once.Do(p.Context(), c.first.Node, fmt.Sprint(i), result, opts...)
				return err
			})
			c.requireNoRoom()
		}
		fill()

		f := c.awaitStuck()
		require.Contains(p, f.Problem, "MiB are results of once.Do")
		require.Regexp(p, `once\.Retain.*limits set.*prefix `+once.Prefix+` .*kv del --help`, f.Action)
		require.NotContains(p, f.Action, "leak")

		c.ok(c.first, "kv", "del", "--prefix", once.Prefix, "--yes")
		c.requireRoom()

		fill(once.Retain(2 * time.Minute))
		time.Sleep(3 * time.Minute)
		c.requireRoom()
	})
}

func TestTheFairKeysOfTasksCountForTheirQueue(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		c := p.tightCluster(1)
		q := c.queue("q", workqueue.Config{})
		c.fill(func(int) error {
			_, err := q.SubmitSlice(p.Context(), make([][]byte, 200), workqueue.FairKey(strings.Repeat("k", 200)))
			return err
		})

		f := c.awaitStuck()
		require.Regexp(p, `Queue "q" holds [23]\.\d MiB`, f.Problem)
		require.NotContains(p, f.Problem, "Other records")
	})
}
