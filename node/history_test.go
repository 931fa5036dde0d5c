//go:build unix

package node_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testnode/remote"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var faults = flag.Int("faults", testsize.Pick(4, 8), "how often TestTasksOfProcessesThatDieOrStandStillCountOnce hits the processes")

// attempt is one claim of a task as its worker has noted it. Times are ns of the machine's clock.
type attempt struct {
	worker     int
	task       string
	claim      uint64
	begin, end int64 // end 0: its process was killed
	cause      string
}

// fault is what was done to a process, from before the signal until after its effect.
type fault struct {
	worker   int
	killed   bool
	from, to int64
}

// attempts reads what a worker has noted.
func attempts(t *testing.T, worker int, file string) (all []attempt) {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	open := map[uint64]int{}
	for line := range strings.Lines(string(text)) {
		a := attempt{worker: worker}
		var what string
		var at int64
		_, err := fmt.Sscan(line, &what, &a.task, &a.claim, &at)
		require.NoError(t, err, "%q", line)
		if what == "begin" {
			require.NotContains(t, open, a.claim, "a claim begins twice")
			a.begin = at
			open[a.claim] = len(all)
			all = append(all, a)
			continue
		}
		mine := &all[open[a.claim]]
		mine.end = at
		mine.cause = strings.Join(strings.Fields(line)[4:], " ")
	}
	return all
}

// stopped is when a worker was no longer at its task. One that stood still for longer than its
// lease counts until then: it cannot know that others go on, and what it still does before it
// has looked at its clock is what the claim is to fence.
func (a *attempt) stopped(faults []fault) int64 {
	for _, f := range faults {
		// A signal takes its time, in which the process may still begin a task.
		within := f.worker == a.worker && f.to >= a.begin && (a.end == 0 || f.from <= a.end)
		if within && (f.killed || f.to-f.from > int64(lease)) {
			return max(f.from, a.begin)
		}
	}
	return a.end
}

// histories sorts attempts by task and claim, and returns what must not be: a claim that begins
// before the worker of the one before has stopped (T1).
func histories(all []attempt, faults []fault) (tasks map[string][]attempt, wrong []string) {
	slices.SortFunc(all, func(a, b attempt) int { return cmp.Compare(a.claim, b.claim) })
	tasks = map[string][]attempt{}
	for _, a := range all {
		if before := tasks[a.task]; len(before) > 0 {
			last := before[len(before)-1]
			if end := last.stopped(faults); end == 0 || end >= a.begin {
				wrong = append(wrong, fmt.Sprintf("task %s: worker %d began under claim %d %v before worker %d had stopped under %d",
					a.task, a.worker, a.claim, time.Duration(end-a.begin), last.worker, last.claim))
			}
		}
		tasks[a.task] = append(tasks[a.task], a)
	}
	return tasks, wrong
}

func TestAHistoryWithTwoWorkersAtOneTaskIsSeen(t *testing.T) {
	first, second := attempt{0, "x", 1, 10, 20, ""}, attempt{1, "x", 2, 30, 40, ""}
	late := first
	late.end = 35
	lost := first
	lost.end = 0
	long := int64(lease) + 1
	for _, x := range []struct {
		first  attempt
		faults []fault
		wrong  int
	}{
		{first, nil, 0},
		{late, nil, 1},
		{lost, nil, 1},
		{lost, []fault{{0, true, 25, 26}}, 0},
		{lost, []fault{{0, true, 31, 32}}, 1},
		{lost, []fault{{1, true, 25, 26}}, 1},
		{late, []fault{{0, false, 15, 15 + long}}, 0},
		{late, []fault{{0, false, 15, 32}}, 1},
		{late, []fault{{0, false, 5 - long, 5}}, 1},
		{lost, []fault{{0, true, 8, 9}}, 1},
		{lost, []fault{{0, true, 9, 11}, {0, false, 50, 50 + long}}, 0},
	} {
		_, wrong := histories([]attempt{second, x.first}, x.faults)
		require.Len(t, wrong, x.wrong, "%+v", x)
	}
}

const lease = 3 * time.Second // of testnode's queues

// plant is processes that work at one queue, and what is done to them.
type plant struct {
	t      *testing.T
	all    []*remote.Node
	logs   []string
	faults []fault
}

func newPlant(t *testing.T) *plant {
	p := &plant{t: t, all: processes(t, 3)}
	dir := t.TempDir()
	for i := range p.all {
		p.logs = append(p.logs, filepath.Join(dir, fmt.Sprint(i)))
	}
	return p
}

func (p *plant) work(i int) {
	require.Equal(p.t, "ok", p.all[i].Ask("run q %s", p.logs[i]))
}

// kill kills processes at once, and starts them again after a while.
func (p *plant) kill(down time.Duration, which ...int) {
	for _, i := range which {
		f := fault{worker: i, killed: true, from: time.Now().UnixNano()}
		p.all[i].Kill()
		f.to = time.Now().UnixNano()
		p.faults = append(p.faults, f)
	}
	time.Sleep(down)
	for _, i := range which {
		p.all[i].Start()
	}
	for _, i := range which {
		p.work(i)
	}
}

// stop lets a process stand still.
func (p *plant) stop(i int, d time.Duration) {
	f := fault{worker: i, from: time.Now().UnixNano()}
	p.all[i].Signal(syscall.SIGSTOP)
	time.Sleep(d)
	f.to = time.Now().UnixNano()
	p.all[i].Signal(syscall.SIGCONT)
	p.faults = append(p.faults, f)
}

// leader is the process that leads, as far as somebody knows.
func (p *plant) leader() int {
	for {
		for _, o := range p.all {
			for i := range p.all {
				if o.Ask("health") == "ok "+p.all[i].Name {
					return i
				}
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// load submits until ctx ends, and returns the tasks that were acknowledged and how many more
// there may be. One in twenty takes longer than the others, up to more than a lease.
func (p *plant) load(ctx context.Context) (sure []string, maybe int) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, o := range p.all {
		wg.Go(func() {
			for ctx.Err() == nil {
				takes := rand.N(20 * time.Millisecond)
				if rand.IntN(20) == 0 {
					takes = rand.N(2 * lease)
				}
				answer := o.Ask("submit q %v", takes)
				mu.Lock()
				if id, ok := strings.CutPrefix(answer, "ok "); ok {
					sure = append(sure, id)
				} else if answer == "unknown" {
					maybe++
				}
				mu.Unlock()
				time.Sleep(rand.N(40 * time.Millisecond))
			}
		})
	}
	wg.Wait()
	return sure, maybe
}

// hit does harm, each kind to the leader and to others in turn.
func (p *plant) hit(round int) {
	time.Sleep(rand.N(500 * time.Millisecond))
	victim := p.leader()
	if round/4%2 == 1 {
		victim = (victim + 1) % 3
	}
	switch round % 4 {
	case 0:
		p.kill(0, victim)
	case 1:
		p.stop(victim, 2*lease)
	case 2:
		p.kill(2*lease, victim, (victim+1)%3) // the third one has no quorum, and loses its lease
	case 3:
		p.stop(victim, lease/10)
	}
}

// settled waits until no task is left, and returns how many were done.
func (p *plant) settled() (done int) {
	for end := time.Now().Add(3 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		var left, failed int
		answer := p.all[0].Ask("ended q")
		if _, err := fmt.Sscanf(answer, "ok %d %d %d", &left, &done, &failed); err == nil && left == 0 {
			require.Zero(p.t, failed)
			return done
		}
		require.True(p.t, time.Now().Before(end), "tasks are never done: %s", answer)
	}
}

// Processes are killed and stopped while they work at a queue: no task is lost, none counts
// twice, and none has two workers at a time. More of it:
//
//	go test ./node -run CountOnce -timeout 30m -v -faults 200
func TestTasksOfProcessesThatDieOrStandStillCountOnce(t *testing.T) {
	testsize.Large(t)
	t.Parallel() // it waits most of the time
	p := newPlant(t)
	for i := range p.all {
		p.work(i)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var sure []string
	var maybe int
	var load sync.WaitGroup
	load.Go(func() { sure, maybe = p.load(ctx) })
	t.Cleanup(load.Wait)
	for round := range *faults {
		p.hit(round)
	}
	cancel()
	load.Wait()
	done := p.settled()

	var all []attempt
	for i, file := range p.logs {
		all = append(all, attempts(t, i, file)...)
	}
	tasks, wrong := histories(all, p.faults)
	require.Empty(t, wrong)
	for _, id := range sure {
		require.Contains(t, tasks, id, "an acknowledged task is lost")
	}
	require.Len(t, tasks, done, "each was done once")
	require.LessOrEqual(t, done, len(sure)+maybe)
	again, cut := 0, 0
	for id, claims := range tasks {
		for _, a := range claims {
			if a.cause != "" {
				cut++
			}
		}
		if len(claims) > 1 {
			again++
			last := claims[len(claims)-1]
			require.Equal(t, fmt.Sprint("ok done ", last.claim), p.all[0].Ask("result q %s", id), "somebody began after it was done")
		}
	}
	t.Logf("%d faults, %d tasks and %d unknown, %d began again, %d handlers were told to stop", len(p.faults), len(sure), maybe, again, cut)
}

func TestAWorkerThatStoodStillIsToldAndItsWordDoesNotCount(t *testing.T) {
	testsize.Large(t)
	t.Parallel() // it waits most of the time
	p := newPlant(t)
	lost := p.leader() // a worker that leads has more to catch up with
	heir := (lost + 1) % 3
	p.work(lost)
	id := strings.TrimPrefix(p.all[lost].Ask("submit q 1h"), "ok ")
	noted := func(worker int, until func(attempt) bool) attempt {
		for {
			if all := attempts(t, worker, p.logs[worker]); len(all) > 0 && until(all[0]) {
				return all[0]
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	noted(lost, func(attempt) bool { return true })
	p.all[lost].Signal(syscall.SIGSTOP)
	p.work(heir)
	result := p.all[heir].Ask("result q %s", id)
	p.all[lost].Signal(syscall.SIGCONT)
	first := noted(lost, func(a attempt) bool { return a.end != 0 })
	second := noted(heir, func(a attempt) bool { return a.end != 0 })
	require.Contains(t, first.cause, "session")
	require.Greater(t, second.claim, first.claim)
	require.Equal(t, fmt.Sprint("ok done ", second.claim), result)
	require.Equal(t, result, p.all[lost].Ask("result q %s", id))
	require.Equal(t, "ok 0 1 0", p.all[lost].Ask("ended q"))
}
