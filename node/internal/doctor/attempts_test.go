package doctor

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestDoctorReportsFailingAndLongAttemptsUntilTheyEnd(t *testing.T) {
	testsize.LargeRaced(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2)
		broken, repair := context.WithCancel(t.Context())
		defer repair()
		for _, mode := range []workqueue.Mode{workqueue.Durable, workqueue.Volatile} {
			q, err := workqueue.Open[string](c.Node(0), mode.String(), workqueue.Config{Mode: mode})
			require.NoError(t, err)
			go func() {
				_ = q.Handle(t.Context(), func(_ context.Context, task *workqueue.Task[string]) error {
					if task.Payload == "fails" && broken.Err() == nil {
						return workqueue.RetryAfter(50*time.Second, errors.New("refused"))
					}
					<-broken.Done()
					return nil
				}, workqueue.Workers{N: 2})
			}()
			for _, payload := range []string{"fails", "hangs"} {
				_, err := q.Submit(t.Context(), payload)
				require.NoError(t, err)
			}
		}
		warnings := func() (checks []string) {
			d := New(c.Node(1))
			s, err := d.Survey(t.Context())
			require.NoError(t, err)
			findings, err := d.Examine(t.Context(), s)
			require.NoError(t, err)
			for _, f := range findings {
				if f.Severity == Warning && (f.Check == "failing_tasks" || f.Check == "long_attempt") {
					checks = append(checks, f.Check)
				}
			}
			return checks
		}
		time.Sleep(16 * time.Minute)
		require.Equal(t, []string{"failing_tasks", "long_attempt", "failing_tasks", "long_attempt"}, warnings())
		repair()
		time.Sleep(time.Minute)
		require.Empty(t, warnings())
	})
}

func TestDoctorReportsAHungHandlerThatBlocksItsQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := nodetest.New(t, 2)
		hanging, release := context.WithCancel(t.Context())
		defer release()
		q, err := workqueue.Open[string](c.Node(0), "jobs", workqueue.Config{Timeout: time.Second})
		require.NoError(t, err)
		go func() {
			_ = q.Handle(t.Context(), func(context.Context, *workqueue.Task[string]) error { <-hanging.Done(); return nil }, workqueue.Workers{N: 1})
		}()
		_, err = q.Submit(t.Context(), "")
		require.NoError(t, err)
		blocked := func() bool {
			time.Sleep(15 * time.Second)
			d := New(c.Node(1))
			s, err := d.Survey(t.Context())
			require.NoError(t, err)
			findings, err := d.Examine(t.Context(), s)
			require.NoError(t, err)
			return slices.ContainsFunc(findings, func(f Finding) bool { return f.Check == "queue_blocked" })
		}
		require.True(t, blocked())
		release()
		require.False(t, blocked())
	})
}

func TestAdviceFitsTheQueuesOfWorkersThatKeepCrashing(t *testing.T) {
	t.Parallel()
	e := healthyExamination()
	e.State.Queues.First = []node.QueueReport{
		{Name: sagaQueues + "orders", LostTogether: 2, Ready: 2, Oldest: time.Hour},
		{Name: "mail", Running: 1, Ready: 9, Oldest: time.Hour},
	}
	require.Contains(t, findingOf(t, e, "lost_together_tasks").Action, "sagas redrive")
	require.Contains(t, findingOf(t, e, "queue_stalled").Action, "Start a worker")
	require.NotContains(t, findingOf(t, e, "queue_backlog").Action, "raise")
}
