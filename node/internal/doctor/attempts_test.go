package doctor

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestDoctorReportsFailingAndLongAttemptsUntilTheyEnd(t *testing.T) {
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
