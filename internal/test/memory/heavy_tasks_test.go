//go:build procedures && linux

package memory

import (
	"context"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// Each pod has four workers for exports, but the memory for only two.
const (
	exportQueue  = "exports"
	exportMiB    = 100
	exportPodMiB = 3 * exportMiB
)

// export handles tasks that take their memory after a second, and hold it for the time in their payload.
func export(ctx context.Context, n *node.Node) error {
	if os.Getenv(exportVariable) == "" {
		return nil
	}
	q, err := workqueue.Open[time.Duration](n, exportQueue, workqueue.Config{})
	if err != nil {
		return err
	}
	return q.Handle(ctx, func(ctx context.Context, t *workqueue.Task[time.Duration]) error {
		time.Sleep(time.Second)
		// Unlike the heap, a mapping is returned to the kernel at once.
		memory, err := syscall.Mmap(-1, 0, exportMiB<<20, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE|syscall.MAP_POPULATE)
		if err != nil {
			return err
		}
		select {
		case <-time.After(t.Payload):
		case <-ctx.Done():
		}
		return errors.Join(ctx.Err(), syscall.Munmap(memory))
	}, workqueue.Workers{N: 4})
}

// exporting is a cluster whose pods are restarted when the watchdog has killed them.
type exporting struct {
	*cluster
	queue  *workqueue.Queue[time.Duration]
	warned atomic.Bool // a killed process had logged the remedy
}

func startExports(t *testing.T, tasks int, each time.Duration) *exporting {
	c := &exporting{cluster: startCluster(t, sizes{container: exportPodMiB}, true, exportVariable+"=1")}
	c.expectKills.Store(true)
	warning := regexp.MustCompile(`lower the queue's Concurrency or Workers.N.* queue=` + exportQueue)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for ; c.ctx.Err() == nil; time.Sleep(time.Second) {
			for _, p := range c.pods {
				if p.Exited() {
					c.warned.CompareAndSwap(false, warning.MatchString(p.Stderr.String()))
					p.start()
				}
			}
		}
	}()
	t.Cleanup(func() { <-stopped })
	var err error
	c.queue, err = workqueue.Open[time.Duration](c.client, exportQueue, workqueue.Config{})
	require.NoError(t, err)
	_, err = c.queue.SubmitSlice(c.ctx, slices.Repeat([]time.Duration{each}, tasks))
	require.NoError(t, err)
	return c
}

func (c *exporting) kills() (n int64) {
	for _, p := range c.pods {
		n += p.kills.Load()
	}
	return n
}

func (c *exporting) awaitStats(what string, ok func(workqueue.Stats) bool) (s workqueue.Stats) {
	c.t.Helper()
	c.await(what, func() bool {
		var err error
		s, err = c.queue.Stats(c.ctx) // it may fail while the voters are down
		return err == nil && ok(s)
	})
	c.t.Logf("%3.0f s, %s: %d kills, %d done, %d dead", time.Since(c.began).Seconds(), what, c.kills(), s.Done, s.Dead)
	return s
}

func TestTasksThatExhaustMemoryOnlyTogetherFinish(t *testing.T) {
	t.Parallel()
	const tasks = 12
	c := startExports(t, tasks, 30*time.Second)
	s := c.awaitStats("the end", func(s workqueue.Stats) bool { return s.Done+s.Dead == tasks })
	require.Positive(t, c.kills())
	require.Greater(t, s.Done, s.Dead)
}

func TestTheDoctorsAdviceEndsTheCrashesOfAHeavyBacklog(t *testing.T) {
	t.Parallel()
	const tasks, timeout = 60, 10 * time.Second
	cli, err := proc.Build(t.TempDir(), "node/cmd/clatter")
	require.NoError(t, err)
	c := startExports(t, tasks, 2*time.Second)
	c.awaitStats("a dead task", func(s workqueue.Stats) bool { return s.Dead > 0 })
	c.await("the remedy in a log", c.warned.Load)
	gauge := regexp.MustCompile(`clatter_queue_lost_together_tasks{queue="` + exportQueue + `"} [1-9]`)
	c.await("the metric", func() bool {
		page, _ := c.pods[0].get("/metrics") // the pod may be down
		return gauge.Match(page)
	})

	var advice []string
	c.await("the advice", func() bool {
		out, _ := c.command(cli, "doctor", timeout) // findings make it fail
		advice = regexp.MustCompile(`'clatter ([^']*queues set ` + exportQueue + ` .*?)'`).FindStringSubmatch(strings.Join(strings.Fields(out), " "))
		return advice != nil
	})
	c.await(advice[0], func() bool {
		out, err := c.command(cli, advice[1], timeout)
		t.Logf("%s: %s", advice[0], out)
		return err == nil
	})
	c.awaitStats("the limit", func(s workqueue.Stats) bool { return s.Running <= 1 })
	c.expectKills.Store(false)

	c.awaitStats("the end of the backlog", func(s workqueue.Stats) bool { return s.Done+s.Dead == tasks })
	out, err := c.command(cli, "tasks redrive "+exportQueue+" --all --yes", proc.Patience)
	require.NoError(t, err, out)
	c.awaitStats("the redriven tasks", func(s workqueue.Stats) bool { return s.Done == tasks })
	out, _ = c.command(cli, "doctor", proc.Patience)
	require.Contains(t, out, "queues reset")
	require.NotContains(t, out, "Workers.N")
}
