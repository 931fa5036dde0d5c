package nodetest_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/logtest"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

// The payload of a task is the memory that it takes, from its second second until it ends after a minute.
const (
	processMemory = 2
	heavyTask     = 1
	crashingTask  = processMemory + 1
)

// crashLoop is a voter that submits, and nodes that run four tasks each and crash when those exceed their memory.
type crashLoop struct {
	mode          workqueue.Mode
	batch, pooled bool                           // a pool has two queues
	workers       int                            // nodes; the default is 1
	level         int                            // of the builds; the default is the newest
	memoryOf      func(*workqueue.Task[int]) int // replaces the payload

	*nodetest.Cluster
	t       *testing.T
	log     *logtest.Buffer
	crashed chan int
	crashes int
	tasks   []submittedTask
}

type submittedTask struct {
	queue  *workqueue.Queue[int]
	id     workqueue.TaskID
	memory int
}

func (f *crashLoop) start(t *testing.T) {
	f.workers, f.level = cmp.Or(f.workers, 1), cmp.Or(f.level, version.Newest)
	f.t, f.log, f.crashed = t, &logtest.Buffer{}, make(chan int, f.workers)
	f.Cluster = nodetest.Empty(t, 1+f.workers, nodetest.Configure(func(i int, c *node.Config) {
		c.Join, c.Expect, c.NonVoter = c.Join[:1], 1-min(i, 1), i > 0
		c.Logger = slog.New(slog.NewTextHandler(f.log, nil))
	}))
	startAtLevel(t, f.Cluster, 0, f.level)
	f.work(1)
}

func (f *crashLoop) queues(i int) (all []*workqueue.Queue[int]) {
	names := []string{"exports"}
	if f.pooled {
		names = append(names, "imports")
	}
	for _, name := range names {
		q, err := workqueue.Open[int](f.Node(i), name, workqueue.Config{Mode: f.mode})
		require.NoError(f.t, err)
		all = append(all, q)
	}
	return all
}

// work starts node i and its workers.
func (f *crashLoop) work(i int) {
	startAtLevel(f.t, f.Cluster, i, f.level)
	var used atomic.Int64
	var crashed atomic.Bool
	run := func(ctx context.Context, memory int) error {
		if memory == 0 {
			return nil
		}
		if err := workFor(ctx, 2*time.Second); err != nil {
			return err
		}
		defer used.Add(-int64(memory))
		if used.Add(int64(memory)) > processMemory && !crashed.Swap(true) {
			f.crashed <- i
		}
		return workFor(ctx, time.Minute)
	}
	one := func(ctx context.Context, task *workqueue.Task[int]) error {
		if f.memoryOf != nil {
			return run(ctx, f.memoryOf(task))
		}
		return run(ctx, task.Payload)
	}
	many := func(ctx context.Context, tasks []*workqueue.BatchTask[int]) error {
		sum := 0
		for _, task := range tasks {
			sum += task.Payload
		}
		return run(ctx, sum)
	}
	workers := workqueue.Workers{N: 4}
	if f.pooled {
		workers.Pool = workqueue.NewPool(4)
	}
	for _, q := range f.queues(i) {
		if f.batch {
			go func() { _ = q.HandleBatch(f.t.Context(), many, workqueue.Batch{Size: 4, Wait: time.Second}, workers) }()
		} else {
			go func() { _ = q.Handle(f.t.Context(), one, workers) }()
		}
	}
}

func (f *crashLoop) submit(tasks ...int) {
	queues := f.queues(0)
	for i, part := range slices.Collect(slices.Chunk(tasks, len(tasks)/len(queues))) {
		ids, err := queues[i].SubmitSlice(f.t.Context(), part)
		require.NoError(f.t, err)
		for j, id := range ids {
			f.tasks = append(f.tasks, submittedTask{queues[i], id, part[j]})
		}
	}
}

// step waits for up to five seconds, and restarts a node that crashes.
func (f *crashLoop) step() {
	select {
	case i := <-f.crashed:
		f.crashes++
		f.Crash(i)
		f.work(i)
	case <-time.After(5 * time.Second):
	}
}

// finish waits until all tasks have ended, and returns the payloads of the dead ones.
func (f *crashLoop) finish() (dead []int) {
	began := time.Now()
	for _, task := range f.tasks {
		for ; ; f.step() {
			require.Less(f.t, time.Since(began), 15*time.Minute, "after %d crashes", f.crashes)
			info, err := task.queue.Info(f.t.Context(), task.id)
			require.NoError(f.t, err)
			if info.State == "dead" {
				dead = append(dead, task.memory)
			}
			if info.State == "dead" || info.State == "done" {
				break
			}
		}
	}
	f.t.Logf("%d crashes in %v; dead: %v", f.crashes, time.Since(began).Round(time.Second), dead)
	return dead
}

func withEachKindOfWorker(t *testing.T, test func(*testing.T, *crashLoop)) {
	for name, f := range map[string]*crashLoop{
		"durable":          {},
		"batches":          {batch: true},
		"pool":             {pooled: true},
		"volatile":         {mode: workqueue.Volatile},
		"volatile batches": {mode: workqueue.Volatile, batch: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f.start(t)
				test(t, f)
			})
		})
	}
}

func TestTasksThatOnlyCrashTogetherFinish(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	withEachKindOfWorker(t, func(t *testing.T, f *crashLoop) {
		f.submit(heavyTask, heavyTask, heavyTask, heavyTask)
		require.Empty(t, f.finish())
		require.LessOrEqual(t, f.crashes, 7)
	})
}

func TestATaskThatCrashesByItselfStillDiesAlone(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	withEachKindOfWorker(t, func(t *testing.T, f *crashLoop) {
		f.submit(heavyTask, 0, crashingTask, heavyTask)
		require.Equal(t, []int{crashingTask}, f.finish())
		require.LessOrEqual(t, f.crashes, 7)
	})
}

func TestATaskThatFirstCrashesItsBorrowerDiesAlone(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// The first tasks to be borrowed take memory from then on. Payloads are milliseconds.
		sizes := make(chan int, 3)
		for _, size := range []int{heavyTask, crashingTask, heavyTask} {
			sizes <- size
		}
		close(sizes)
		var mu sync.Mutex
		memory := map[workqueue.TaskID]int{}
		f := &crashLoop{workers: 2, memoryOf: func(task *workqueue.Task[int]) int {
			time.Sleep(time.Duration(task.Payload) * time.Millisecond)
			mu.Lock()
			defer mu.Unlock()
			if task.Stolen && memory[task.ID] == 0 {
				memory[task.ID] = <-sizes
			}
			return memory[task.ID]
		}}
		f.start(t)
		f.work(2)
		for burst := 0; len(sizes) > 1; burst++ {
			require.Less(t, burst, 100, "nothing is borrowed")
			f.submit(slices.Concat(slices.Repeat([]int{1}, 100), slices.Repeat([]int{100}, 7), slices.Repeat([]int{1}, 50))...)
			time.Sleep(300 * time.Millisecond)
		}
		require.Len(t, f.finish(), 1) // the crashing task cannot have ended otherwise
		require.LessOrEqual(t, f.crashes, 7)
	})
}

func TestTheThirdSharedCrashIsReportedWithItsRemedy(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	loops := []*crashLoop{{mode: workqueue.Volatile}}
	for level := version.Oldest; level <= version.Newest; level++ {
		loops = append(loops, &crashLoop{level: level})
	}
	for _, f := range loops {
		t.Run(fmt.Sprint(f.mode, f.level), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f.start(t)
				f.submit(heavyTask, heavyTask, heavyTask, heavyTask)
				for f.crashes < 3 {
					require.NotContains(t, f.log.String(), "Workers.N")
					f.step()
				}
				time.Sleep(15 * time.Second)
				require.Regexp(t, `lower .*Workers.N.* queue=exports`, f.log.String())
				require.Regexp(t, `warning lost_together_tasks: Queue "exports" .* lower .*Workers.N`, diagnosed(t, f.Node(0)))
				_, metrics := served(t, f.Node(0), "/metrics")
				require.Regexp(t, `lost_together\w*{queue="exports"} [1-9]`, metrics)
			})
		})
	}
}

func TestPartitionsAreNotReportedAsCrashes(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for _, f := range []*crashLoop{{}, {mode: workqueue.Volatile}} {
		synctest.Test(t, func(t *testing.T) {
			f.start(t)
			f.submit(heavyTask, heavyTask)
			time.Sleep(5 * time.Second)
			for range 4 {
				f.Isolate(1)
				time.Sleep(20 * time.Second)
				f.Heal()
				time.Sleep(15 * time.Second)
				require.NotContains(t, f.log.String()+diagnosed(t, f.Node(0)), "Workers.N")
			}
		})
	}
}
