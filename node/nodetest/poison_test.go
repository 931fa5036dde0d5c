package nodetest_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// longJob is a queue with one task that runs until it is told to stop.
type longJob struct {
	t      *testing.T
	c      *nodetest.Cluster
	id     workqueue.TaskID
	starts atomic.Int32
	begin  func(*workqueue.Task[string]) // called at the start of each attempt
}

func newLongJob(t *testing.T, nodes int, begin func(*workqueue.Task[string])) *longJob {
	j := &longJob{t: t, c: nodetest.New(t, nodes), begin: begin}
	for i := range nodes {
		j.work(i)
	}
	time.Sleep(time.Second)
	var err error
	j.id, err = j.queue(0).Submit(t.Context(), "export")
	require.NoError(t, err)
	time.Sleep(time.Second)
	return j
}

func (j *longJob) queue(i int) *workqueue.Queue[string] {
	q, err := workqueue.Open[string](j.c.Node(i), "exports", workqueue.Config{})
	require.NoError(j.t, err)
	return q
}

func (j *longJob) work(i int) {
	q := j.queue(i)
	go func() {
		_ = q.Handle(j.t.Context(), func(ctx context.Context, task *workqueue.Task[string]) error {
			j.starts.Add(1)
			j.begin(task)
			<-ctx.Done()
			return context.Cause(ctx)
		}, workqueue.Workers{N: 1})
	}()
}

func (j *longJob) info() workqueue.TaskInfo {
	for info, err := range j.queue(0).List(j.t.Context(), workqueue.Filter{IDs: []workqueue.TaskID{j.id}}) {
		require.NoError(j.t, err)
		return info
	}
	require.FailNow(j.t, "the task is gone")
	return workqueue.TaskInfo{}
}

// After an outage the sessions of the dead workers end one by one, and the task is assigned to
// those that are left.
func TestOneOutageCostsATaskOneAttempt(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		j := newLongJob(t, 5, func(*workqueue.Task[string]) {})
		for outages := 1; outages <= 2; outages++ {
			j.c.Crash(0, 1, 2, 3, 4)
			j.c.Restart(0, 1, 2, 3, 4)
			time.Sleep(time.Second)
			for i := range 5 {
				j.work(i)
			}
			time.Sleep(30 * time.Second)
			info := j.info()
			require.EqualValues(t, "running", info.State, info.Err)
			require.Equal(t, outages, info.Lost)
			require.EqualValues(t, outages+1, j.starts.Load())
		}
	})
}

func TestOnlyATaskWithoutProgressIsPoison(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, c := range []struct {
		name       string
		checkpoint func(attempt int) string
		crashes    int
		state      string
	}{
		{"new checkpoints", func(attempt int) string { return fmt.Sprint("row ", attempt) }, 5, "running"},
		{"the same checkpoint", func(int) string { return "row 1" }, 3, "dead"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := newLongJob(t, 3, func(task *workqueue.Task[string]) { _ = task.Checkpoint(c.checkpoint(task.Attempt)) })
				for range c.crashes {
					info := j.info()
					require.EqualValues(t, "running", info.State, info.Err)
					i := j.c.Index(info.Node)
					j.c.Crash(i)
					j.c.Restart(i)
					j.work(i)
					time.Sleep(2 * time.Second)
				}
				require.EqualValues(t, c.state, j.info().State)
			})
		})
	}
}
