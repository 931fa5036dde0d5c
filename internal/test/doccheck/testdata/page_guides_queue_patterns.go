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

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestStatementsSucceed(t *testing.T) {
	runStatements(t, func(t *testing.T, n *node.Node) {
		var err error
		emails, err = workqueue.Open[Email](n, "emails", workqueue.Config{})
		require.NoError(t, err)
	})
}

// deliver handles the queue emails until the test ends, and counts the addresses.
func deliver(t *testing.T) *tally {
	sent := new(tally)
	handle(t, emails, 4, func(_ context.Context, task *workqueue.Task[Email]) error {
		time.Sleep(time.Second)
		sent.add(task.Payload.To)
		return nil
	})
	return sent
}

func TestGroupsDrainAFullClusterAndNoneStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nearlyFull(t)
		newsletters, err := workqueue.Open[string](n, "newsletters", workqueue.Config{})
		require.NoError(t, err)
		emails, err = workqueue.Open[Email](n, "emails", workqueue.Config{})
		require.NoError(t, err)
		parents := fill(t, newsletters, func(int) string { return strings.Repeat("x", 50_000) })

		var refusals atomic.Int64
		sent := deliver(t)
		handle(t, newsletters, 4, func(ctx context.Context, task *workqueue.Task[string]) error {
			members := make([]Email, 8)
			for i := range members {
				members[i] = Email{To: fmt.Sprint(task.ID, "/", i), Subject: task.Payload}
			}
			err := sendAsGroup(ctx, string(task.ID), members, Email{To: string(task.ID)})
			if errors.Is(err, workqueue.ErrFull) {
				refusals.Add(1)
			}
			return err
		})

		awaitSucceeded(t, newsletters, parents)
		stats := awaitSucceeded(t, emails, 9*parents)
		sent.requireOnceEach(t, 9*parents)
		require.Zero(t, stats.Groups, "open groups")
		require.Zero(t, stats.Ready+stats.Running)
		require.Positive(t, refusals.Load())
	})
}

func TestAGroupIsSentOnceWhereverAnEarlierAttemptStopped(t *testing.T) {
	members, report := []Email{{To: "ada"}, {To: "bob"}}, Email{To: "team"}
	steps := []string{"nothing", "opened", "submitted", "members ended", "closed", "finished", "forgotten"}
	for last, name := range steps {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, n := t.Context(), nodetest.Single(t)
				var err error
				emails, err = workqueue.Open[Email](n, "emails", workqueue.Config{Retention: time.Minute})
				require.NoError(t, err)
				sent := deliver(t)

				var g workqueue.Group
				for _, step := range steps[:last+1] {
					switch step {
					case "opened":
						g, err = emails.OpenGroup(ctx, report, workqueue.Unique("key", 24*time.Hour))
					case "submitted":
						_, err = emails.SubmitSlice(ctx, members, workqueue.InGroup(g))
					case "members ended":
						awaitSucceeded(t, emails, len(members))
					case "closed":
						err = emails.CloseGroup(ctx, g.ID)
					case "finished":
						awaitSucceeded(t, emails, len(members)+1)
					case "forgotten":
						time.Sleep(2 * time.Minute)
						_, gone := emails.Info(ctx, g.ID)
						require.ErrorIs(t, gone, workqueue.ErrNotFound)
					}
					require.NoError(t, err, step)
				}

				for range 2 {
					require.NoError(t, sendAsGroup(ctx, "key", members, report))
					time.Sleep(5 * time.Second)
				}
				sent.requireOnceEach(t, len(members)+1)
				require.Zero(t, awaitSucceeded(t, emails, len(members)+1).Groups, "open groups")
			})
		})
	}
}
