package workqueue

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/deque"
	"github.com/clatter-go/clatter/internal/logtest"
)

// Seen to fail when take exchanges the parts without the lock of those who push.
func TestTheInboxGivesEachJobOnceAndInOrder(t *testing.T) {
	var q inbox
	const pushers, each = 4, 5000
	var taken [pushers * each]atomic.Int32
	var left atomic.Int64
	left.Store(pushers * each)
	var wg sync.WaitGroup
	for p := range pushers {
		wg.Go(func() {
			for i := range each {
				q.push(&job{number: uint64(p*each + i)})
			}
		})
		wg.Go(func() {
			last, buf := [pushers]uint64{}, make([]*job, 1+5*p)
			for left.Load() > 0 {
				for _, j := range buf[:q.take(buf)] {
					left.Add(-1)
					taken[j.number].Add(1)
					if from := j.number / each; j.number+1 <= last[from] {
						t.Errorf("job %d after %d", j.number, last[from]-1)
					} else {
						last[from] = j.number + 1
					}
				}
			}
		})
	}
	wg.Wait()
	for i := range taken {
		require.EqualValues(t, 1, taken[i].Load(), "job %d", i)
	}
	require.Zero(t, q.take(make([]*job, 1)))
	require.Zero(t, q.len())
}

func TestTheInboxKeepsNoRoomForABurstThatIsOver(t *testing.T) {
	var q inbox
	burst := make([]*job, 4*maxSpare)
	q.push(burst...)
	require.Equal(t, len(burst), q.take(burst))
	require.LessOrEqual(t, cap(q.fresh)+cap(q.backlog), 2*maxSpare)
}

// alone is an executor without records and without a node, for tests on real processors.
func alone(t *testing.T, k keeper) (x *executor, hire func(workers int, run func(context.Context, *job)) (stop func())) {
	was := runtime.GOMAXPROCS(max(4, runtime.GOMAXPROCS(0)))
	t.Cleanup(func() { runtime.GOMAXPROCS(was) })
	x = newExecutor(testEnv(t), "alone", options{})
	x.keeper = k
	return x, func(workers int, run func(context.Context, *job)) func() {
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() {
			_ = x.serve(ctx, poolOptions{N: workers}, func(ctx context.Context, j *job) *verdict { run(ctx, j); return succeeded })
		})
		return func() { cancel(); wg.Wait() }
	}
}

// burst is jobs of which one does not return before all others have.
type burst struct {
	runs    []atomic.Int32
	blocker uint64
	left    atomic.Int64
	others  chan struct{} // closed: they have returned
	over    chan struct{}
}

func (b *burst) run(ctx context.Context, j *job) {
	b.runs[j.number].Add(1)
	switch {
	case j.number == b.blocker:
		select {
		case <-b.others:
		case <-ctx.Done(): // its Handle call is over, or the test
		}
		close(b.over)
	case b.left.Add(-1) == 0:
		close(b.others)
	}
}

// Seen to fail when keep exposes nothing, when it does not count as stocked, when find wakes
// nobody, when park does not look once more, and when next drops the job of a pool that has stopped.
func TestEachJobRunsOnceAlsoBehindAHandlerThatBlocks(t *testing.T) {
	for _, workers := range []int{2, 3, 16} {
		x, hire := alone(t, &nobody{})
		var current atomic.Pointer[burst]
		run := func(ctx context.Context, j *job) { current.Load().run(ctx, j) }
		defer hire(workers, run)()
		for round := range 3000 {
			jobs := make([]*job, 2+rand.IntN(1<<rand.IntN(9)))
			for i := range jobs {
				jobs[i] = &job{number: uint64(i), owner: ours}
			}
			b := &burst{runs: make([]atomic.Int32, len(jobs)), blocker: rand.Uint64N(uint64(len(jobs))), others: make(chan struct{}), over: make(chan struct{})}
			b.left.Store(int64(len(jobs) - 1))
			current.Store(b)
			x.service.Store(1) // brief, whatever the blocker has taught it
			disturb(x, round, jobs, func() func() { return hire(2, run) })
			for _, ended := range []chan struct{}{b.others, b.over} {
				select {
				case <-ended:
				case <-time.After(time.Minute):
					require.FailNow(t, "jobs wait beside idle workers", "%d of %d, %d workers", b.left.Load(), len(jobs), workers)
				}
			}
			for i := range b.runs {
				require.EqualValues(t, 1, b.runs[i].Load())
			}
		}
		require.Eventually(t, func() bool { return int(x.parked.Load()) == workers }, time.Minute, time.Millisecond)
		require.True(t, x.empty())
		require.Zero(t, x.running.Load())
	}
}

// disturb adds the jobs in one of the ways in which they come.
func disturb(x *executor, round int, jobs []*job, hire func() (stop func())) {
	switch round % 4 {
	case 0:
		x.add(jobs...)
	case 1:
		for _, j := range jobs {
			x.add(j)
		}
	case 2: // a thief comes, and leaves what it has looked at
		x.add(jobs...)
		runtime.Gosched()
		x.add(jobs[:x.pull(jobs)]...)
	case 3: // another Handle call comes and goes
		stop := hire()
		runtime.Gosched()
		x.add(jobs...)
		stop()
	}
}

// The job was on its way to that ring when the worker looked, and who moved it saw nobody parked.
func TestWhoParksLooksAtTheRingsOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pool{executor: newExecutor(testEnv(t), "jobs", options{}), stopping: make(chan struct{})}
		p.executor.keeper = noKeeper{}
		busy, idle := newWorker(p), newWorker(p)
		p.executor.workers.Store(&[]*worker{busy, idle})
		second := &job{owner: theirs}
		busy.keep(copy(busy.loot[:], []*job{{}, second}))
		require.True(t, idle.park(false))
		require.Same(t, second, idle.steal())
	})
}

func TestTheTimeOfAStintIsSharedAmongItsAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, stop := bare(t, 1, func() { <-time.After(time.Microsecond) })
		defer stop()
		for range 1000 {
			x.add(&job{owner: theirs})
		}
		time.Sleep(time.Second)
		require.EqualValues(t, time.Microsecond, x.service.Load())
		require.Greater(t, x.crew()[0].pace(), 1, "vacuous")
	})
}

// The long one begins in the middle of a stint. Seen to fail when began is not set.
func TestALongTaskAmongBriefOnesIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ran atomic.Int64
		x, stop := bare(t, 1, func() {
			if ran.Add(1) == 1000 {
				<-time.After(time.Minute)
			}
		})
		defer stop()
		jobs := make([]*job, 1010)
		for i := range jobs {
			jobs[i] = &job{owner: theirs}
		}
		x.add(jobs...)
		time.Sleep(time.Second)
		require.Greater(t, x.crew()[0].ring.Len(), 0, "vacuous")
		require.Equal(t, 10, x.ready())
		require.EqualValues(t, 1, x.running.Load())
		require.Equal(t, 1, x.target(), "while it runs")
		time.Sleep(time.Minute)
		require.Equal(t, 1, x.target(), "and afterwards")
		require.InDelta(t, time.Minute/32, x.service.Load(), float64(time.Minute/32), "shared with those of its stint")
		require.Zero(t, x.running.Load())
	})
}

// Seen to fail when recall loads the leash after it has judged the job, and when tie stores the two
// the other way round.
func TestARecallEndsTheCtxOfItsTaskAndOfNoOther(t *testing.T) {
	x, hire := alone(t, &nobody{})
	var left sync.WaitGroup
	var wrong atomic.Int64
	defer hire(2, func(ctx context.Context, j *job) {
		defer left.Done()
		switch {
		case j.number%1024 == 1:
			<-ctx.Done()
		case j.number%2 == 0 && ctx.Err() != nil:
			wrong.Add(1)
		}
	})()
	var over atomic.Bool
	var recalls sync.WaitGroup
	recalls.Go(func() {
		for !over.Load() {
			x.recall(func(j *job) bool { runtime.Gosched(); return j.number%2 == 1 })
		}
	})
	jobs := make([]job, 200_000)
	left.Add(len(jobs))
	for i := range jobs {
		jobs[i].number, jobs[i].owner = uint64(i), theirs
		x.service.Store(1)
		x.add(&jobs[i])
	}
	left.Wait()
	over.Store(true)
	recalls.Wait()
	require.Zero(t, wrong.Load())
}

// listener tells what an executor says to its keeper.
type listener struct {
	nobody
	ended    func(*job)
	released chan *job
}

func (k *listener) end(j *job, _ verdict) { k.ended(j) }
func (k *listener) release(j *job)        { k.released <- j }

// Else a durable queue asks the ledger for a task in the name of a worker that has been dismissed.
func TestAStintEndsWithTheLastJobThatThievesHaveLeft(t *testing.T) {
	k, running := &listener{}, make(chan int32, 1)
	x, hire := alone(t, k)
	k.ended = func(*job) { running <- x.running.Load() }
	x.service.Store(1)
	x.add(&job{owner: theirs}, &job{owner: theirs})
	defer hire(1, func(context.Context, *job) { x.pull(make([]*job, 1)) })()
	require.Zero(t, <-running)
}

// The worker had the job in hand when its adder looked whether anything waits.
func TestAJobThatADismissedWorkerPutsBackIsShed(t *testing.T) {
	k, busy := &listener{ended: func(*job) {}, released: make(chan *job, 1)}, make(chan struct{})
	x, hire := alone(t, k)
	defer hire(1, func(ctx context.Context, _ *job) { close(busy); <-ctx.Done() })()
	x.add(&job{owner: theirs})
	<-busy
	dismissed := newWorker(&pool{executor: x})
	dismissed.pool.over.Store(true)
	require.True(t, dismissed.ring.Push(&job{owner: theirs}))
	dismissed.loop()
	require.Eventually(t, func() bool { return len(k.released) == 1 }, 40*shedAfter, time.Millisecond)
}

// Each job that ends brings another one, so that nobody ever has to search.
func TestJobsBehindAHandlerThatBlocksDoNotWaitForTheInboxToRunEmpty(t *testing.T) {
	x, hire := alone(t, &nobody{})
	first := make([]*job, 1000)
	for i := range first {
		first[i] = &job{number: uint64(1 + i), owner: theirs}
	}
	var left atomic.Int64
	left.Store(int64(len(first) - 1))
	x.service.Store(1)
	x.add(first...)
	defer hire(2, func(ctx context.Context, j *job) {
		switch {
		case j == first[0]:
			<-ctx.Done()
		case j.number > 0:
			left.Add(-1)
		}
		x.add(&job{owner: theirs})
	})()
	require.Eventually(t, func() bool { return left.Load() == 0 }, 10*time.Second, time.Millisecond)
}

type noKeeper struct{ keeper }

func (noKeeper) hungry() {}

// deaf is a keeper that takes ends of attempts.
type deaf struct{ keeper }

func (deaf) end(*job, verdict) {}

func (deaf) hungry() {}

// After a suspend all timers are due at once, and handlers were accused that had not run yet.
func TestAHandlerHasItsLeaseFromTheEndOfItsCtxOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said logtest.Buffer
		x := newExecutor(testEnv(t), "jobs", options{durable: true, Lease: time.Minute, Backoff: fullJitter})
		x.env.log = slog.New(slog.NewTextHandler(&said, nil))
		defer x.close()
		x.keeper = deaf{}
		ctx, end := context.WithCancelCause(t.Context())
		back := x.giveUp(ctx, &job{owner: theirs}, time.Second)
		time.Sleep(time.Hour)
		end(ErrTimeout)
		time.Sleep(59 * time.Second)
		back()
		time.Sleep(time.Hour)
		require.Empty(t, said.String())
		require.Zero(t, x.stuck.Load())
	})
}

func TestALeashIsAContext(t *testing.T) {
	parent, stop := context.WithCancelCause(context.WithValue(t.Context(), leashKey{}, "value"))
	defer stop(nil)
	fresh := func() *leash { return &leash{pool: &pool{ctx: parent}} }

	l := fresh()
	require.NoError(t, l.Err())
	child, cancel := context.WithTimeout(l, time.Hour)
	defer cancel()
	l.ctx().cancel(ErrCancelled)
	<-l.Done()
	<-child.Done()
	require.ErrorIs(t, context.Cause(l), ErrCancelled)
	require.ErrorIs(t, context.Cause(child), ErrCancelled)
	require.ErrorIs(t, l.Err(), context.Canceled)
	l.end()
	require.ErrorIs(t, context.Cause(l), ErrCancelled, "the first cause stays")

	for _, l := range []*leash{fresh(), fresh()} {
		if l.end(); l.Err() == nil {
			t.Error("it outlives its handler")
		}
		<-l.Done()
		require.Equal(t, "value", l.Value(leashKey{}))
		require.Equal(t, "value", context.WithoutCancel(l).Value(leashKey{}))
	}

	l, watched := fresh(), fresh()
	done := watched.Done()
	stop(ErrDraining)
	<-done
	require.ErrorIs(t, context.Cause(l), ErrDraining)
	require.ErrorIs(t, context.Cause(watched), ErrDraining)
}

type leashKey struct{}

func TestTypesOfOneNameAndDifferentFieldsAreDifferentReaders(t *testing.T) {
	id := func(t reflect.Type, start uint64) uint64 {
		var r readers
		r.use(&env{start: start << 16}, t)
		return r.id.Load()
	}
	first := func() reflect.Type { type job struct{ Items []struct{ Cents int } }; return reflect.TypeFor[job]() }()
	other := func() reflect.Type { type job struct{ Items []struct{ Cents string } }; return reflect.TypeFor[job]() }()
	require.NotEqual(t, id(first, 1), id(other, 1))
	require.Equal(t, id(reflect.TypeFor[branch](), 1), id(reflect.TypeFor[branch](), 2), "nodes of one version decline a task once")
	require.NotEqual(t, id(reflect.TypeFor[[]opaquePayload](), 1), id(reflect.TypeFor[[]opaquePayload](), 2))
}

type branch struct{ Kids []*branch }

type opaquePayload struct{}

func (opaquePayload) MarshalBinary() ([]byte, error) { return nil, nil }
func (*opaquePayload) UnmarshalBinary([]byte) error  { return nil }

// testEnv is a node without peers or a cluster.
func testEnv(t testing.TB) *env {
	e := newEnv("n0", "", nil, nil, slog.New(slog.DiscardHandler))
	t.Cleanup(e.close)
	return e
}

// testOwner says whether this node keeps the task of a job.
type testOwner bool

func (o testOwner) local() bool  { return bool(o) }
func (o testOwner) stolen() bool { return !bool(o) }

const ours, theirs = testOwner(true), testOwner(false)

func TestOneVolatileTaskOfEachRunIsSampled(t *testing.T) {
	positions := map[int]bool{}
	for run := range volatileSample {
		picked := 0
		for i := range volatileSample {
			if sampled(uint64(1 + run*volatileSample + i)) {
				picked, positions[i] = picked+1, true
			}
		}
		require.Equal(t, 1, picked)
	}
	require.Len(t, positions, volatileSample, "every position has its turn")
}

func TestAWorkerDoesNotStealFromItsOwnRing(t *testing.T) {
	x := newExecutor(testEnv(t), "jobs", options{})
	alone := &worker{executor: x, ring: deque.New[*job](ringSize, 0)}
	x.workers.Store(&[]*worker{alone})
	require.True(t, alone.ring.Push(&job{owner: theirs}))
	alone.stock(true)
	require.Nil(t, alone.steal(), "its own ring is no victim")
}
