package page

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func TestStatementsSucceed(t *testing.T) {
	runStatements(t, func(t *testing.T, n *node.Node) {
		var err error
		emails, err = openEmails(n)
		require.NoError(t, err)
		ended := make(chan error, 1)
		go func() { ended <- runMailer(t.Context(), n) }()
		t.Cleanup(func() { require.NoError(t, <-ended) })
	})
}

func TestWorkerKeepsWorking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64 // since the last submit
		send = func(ctx context.Context, e Email) error {
			if calls.Add(1) > 1 {
				return nil
			}
			switch e.Subject {
			case "error":
				return errors.New("connection refused")
			case "panic":
				panic("bug")
			case "bad address":
				return errBadAddress
			case "hang":
				<-ctx.Done()
				return context.Cause(ctx)
			}
			return nil
		}

		c := startLoop(t, runMailer)
		queue := func() *workqueue.Queue[Email] {
			q, err := openEmails(c.Node(1))
			require.NoError(t, err)
			return q
		}

		// ends submits a task, injects the fault once its handler has started, and checks its end.
		ends := func(subject string, fault func(), state string, wantCalls int64) {
			calls.Store(0)
			id, err := queue().Submit(t.Context(), Email{Subject: subject})
			if errors.Is(err, consensus.ErrSessionExpired) && !errors.Is(err, consensus.ErrUnknown) {
				id, err = queue().Submit(t.Context(), Email{Subject: subject})
			}
			require.NoError(t, err)

			c.await("the handler", func() bool { return calls.Load() > 0 })
			fault()

			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			result, err := queue().Wait(ctx, id)
			require.NoError(t, err, subject)
			require.Equal(t, state, result.State, subject)
			require.Equal(t, wantCalls, calls.Load(), subject)
		}

		none := func() {}
		ends("error", none, "done", 2)
		ends("panic", none, "done", 2)
		ends("bad address", none, "dead", 1)
		ends("hang", func() { c.backUp()() }, "done", 2)
		ends("hang", func() { c.loseQuorum(none) }, "done", 2)
		ends("hello", none, "done", 1)

		c.cancel()
		require.NoError(t, c.result())
	})
}

func TestFanOutDrainsAFullClusterWithoutRepeats(t *testing.T) {
	for _, size := range []struct{ parents, children int }{{1, 200}, {0, 5}} { // 0 is as many parents as fit
		synctest.Test(t, func(t *testing.T) {
			n := nearlyFull(t)
			newsletters, err := workqueue.Open[Newsletter](n, "newsletters", workqueue.Config{})
			require.NoError(t, err)
			emails, err = openEmails(n)
			require.NoError(t, err)

			newsletter := func(parent int) Newsletter {
				letter := Newsletter{Subject: strings.Repeat("x", 50_000)}
				for child := range size.children {
					letter.To = append(letter.To, fmt.Sprint(parent, "/", child))
				}
				return letter
			}
			parents := size.parents
			if parents == 0 {
				parents = fill(t, newsletters, newsletter)
			} else {
				_, err = newsletters.Submit(t.Context(), newsletter(0))
				require.NoError(t, err)
			}

			var sent tally
			var refusals atomic.Int64
			handle(t, emails, 4, func(_ context.Context, task *workqueue.Task[Email]) error {
				time.Sleep(time.Second)
				sent.add(task.Payload.To)
				return nil
			})
			handle(t, newsletters, 4, func(ctx context.Context, task *workqueue.Task[Newsletter]) error {
				err := fanOut(ctx, task)
				if errors.Is(err, workqueue.ErrFull) {
					refusals.Add(1)
				}
				return err
			})

			awaitSucceeded(t, newsletters, parents)
			stats := awaitSucceeded(t, emails, parents*size.children)
			sent.requireOnceEach(t, parents*size.children)
			require.Zero(t, stats.Ready+stats.Running)
			require.Positive(t, refusals.Load())
		})
	}
}

func TestWorkerStops(t *testing.T) { requireStops(t, runMailer) }
