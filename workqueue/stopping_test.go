package workqueue

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// stubborn is a handler that goes on for a while after its ctx has ended. It tells
// when it starts and when it returns, and fails the test if two of them run at once.
type stubborn struct {
	t        *testing.T
	busy     chan struct{} // one place
	starts   chan int
	returned chan int
}

func newStubborn(t *testing.T) *stubborn {
	return &stubborn{t: t, busy: make(chan struct{}, 1), starts: make(chan int, 10), returned: make(chan int, 10)}
}

func (s *stubborn) handle(ctx context.Context, task *Task[load]) error {
	select {
	case s.busy <- struct{}{}:
	default:
		s.t.Errorf("task %d starts while another runs", task.Payload.N)
	}
	s.starts <- task.Payload.N
	<-ctx.Done()
	pass(20 * time.Second)
	select {
	case <-s.busy:
	default:
	}
	s.returned <- task.Payload.N
	return nil
}

// Seen to fail: with a machine that lets the lane go on when it cancels, and with a
// hand that reports the end of a revoked claim at once.
func TestACancelledTaskKeepsItsPlaceUntilItsHandlerHasReturned(t *testing.T) {
	testsize.Medium(t)
	for name, one := range map[string]struct {
		cfg   Config
		order []TaskOption
	}{
		"order key":   {Config{}, []TaskOption{OrderKey("k")}},
		"concurrency": {Config{Concurrency: 1}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
				s := newStubborn(t)
				qs, stop := serve(t, nodes, one.cfg, 2, func(string) Handler[load] { return s.handle })
				defer stop()
				var ids []TaskID
				for n := range 3 {
					id, err := qs[0].Submit(t.Context(), load{n}, one.order...)
					require.NoError(t, err)
					ids = append(ids, id)
				}
				for n := range 3 {
					require.Equal(t, n, <-s.starts)
					pass(time.Second)
					began := time.Now()
					require.NoError(t, qs[0].Cancel(t.Context(), ids[n], "no"))
					r, err := qs[1].Wait(t.Context(), ids[n])
					require.NoError(t, err)
					require.Equal(t, "cancelled", r.State)
					require.Less(t, time.Since(began), time.Second, "who waits does not wait for the handler")
					require.Equal(t, n, <-s.returned)
				}
			})
		})
	}
}

// The news of a cancellation and of an assignment are lost: one read finds both, and the
// lane goes on.
func TestACancelledTaskThatNobodyWasToldOfFreesItsLane(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		ran := make(chan int, 10)
		qs, stop := serve(t, nodes, Config{}, 1, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error { ran <- task.Payload.N; return nil }
		})
		defer stop()
		pass(time.Second)
		w.set(func() { w.deaf = true })
		lost, err := qs[0].Submit(t.Context(), load{1}, OrderKey("k"))
		require.NoError(t, err)
		_, err = qs[0].Submit(t.Context(), load{2}, OrderKey("k"))
		require.NoError(t, err)
		require.NoError(t, qs[0].Cancel(t.Context(), lost, "no"))
		w.set(func() {
			w.deaf = false
			for _, s := range w.sessions {
				if s.fn != nil {
					s.events <- command.Event{}
				}
			}
		})
		require.Equal(t, 2, <-ran)
	})
}

// Seen to fail: without the look at the session in begin.
func TestNothingIsStartedUnderASessionThatHasSleptPastItsEnd(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		starts, first := make(chan int, 10), make(chan struct{})
		qs, stop := serve(t, nodes, Config{}, 1, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				starts <- task.Payload.N
				if task.Payload.N == 0 {
					<-first
				}
				return nil
			}
		})
		defer stop()
		for n := range 2 {
			_, err := qs[0].Submit(t.Context(), load{n})
			require.NoError(t, err)
		}
		require.Equal(t, 0, <-starts)
		pass(time.Second) // the second is here and waits for the worker
		var slept []*fakeSession
		w.set(func() {
			for _, s := range w.sessions {
				s.overdue.Store(true)
				slept = append(slept, s)
			}
		})
		close(first)
		pass(100 * time.Millisecond)
		require.Empty(t, starts)
		w.set(func() {
			for _, s := range slept {
				s.end(consensus.ErrSessionExpired) // the loop has looked
			}
		})
		require.Eventually(t, func() bool { return len(starts) > 0 }, time.Hour, time.Second)
	})
}

func TestCloseWaitsForNoHandlerThatDrainHasGivenUp(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		deaf := make(chan struct{})
		qs, stop := serve(t, nodes, Config{}, 1, func(string) Handler[load] {
			return func(context.Context, *Task[load]) error { <-deaf; return nil }
		})
		defer stop()
		defer close(deaf)
		_, err := qs[0].Submit(t.Context(), load{1})
		require.NoError(t, err)
		pass(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, nodes[0].Drain(ctx), context.DeadlineExceeded)
		closed := make(chan error, 1)
		go func() { closed <- nodes[0].Close() }()
		pass(time.Minute)
		require.Len(t, closed, 1)
	})
}

func TestCloseEndsADrainWhoseReportsReachNobody(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		runs := newRuns()
		_, stop := serve(t, nodes[1:], Config{Mode: Volatile}, 1, func(n string) Handler[load] { return runs.handler(n, time.Second) })
		defer stop()
		q, err := Open[load](nodes[0], "jobs", Config{Mode: Volatile})
		require.NoError(t, err)
		submitAll(t, q, 1)
		pass(500 * time.Millisecond)
		require.Equal(t, 1, runs.runningOn("n1"))
		w.set(func() { nodes[0].peer.down = true })
		pass(time.Second)
		drained := make(chan error, 1)
		go func() { drained <- nodes[1].Drain(context.Background()) }()
		pass(time.Minute)
		require.Empty(t, drained)
		require.NoError(t, nodes[1].Close())
		pass(time.Minute)
		require.Len(t, drained, 1)
	})
}

func TestHandlersThatAreStoppingKeepNoTaskFromOthers(t *testing.T) {
	inBothModes(t, 2, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		runs := newRuns()
		submit, err := Open[load](nodes[0], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		q, err := Open[load](nodes[1], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		for _, call := range []string{"first", "second"} {
			ctx, stop := context.WithCancel(t.Context())
			w.work.Go(func() { _ = q.Handle(ctx, runs.handler(call, 20*time.Second), Workers{N: 2}) })
			pass(time.Second)
			submitAll(t, submit, 2)
			pass(time.Second)
			require.Equal(t, 2, runs.runningOn(call), call)
			stop()
		}
	})
}

// Its worker is no worker of the next Handle call's.
func TestAHandlerThatNeverReturnsCountsForItsOwnCallOnly(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		runs, never := newRuns(), make(chan struct{})
		q, err := Open[load](nodes[0], "jobs", Config{Timeout: time.Second, MaxAttempts: 1})
		require.NoError(t, err)
		submitAll(t, q, 1)
		ctx, stop := context.WithCancel(t.Context())
		w.work.Go(func() {
			_ = q.Handle(ctx, func(context.Context, *Task[load]) error { <-never; return nil }, Workers{N: 1})
		})
		defer close(never)
		pass(time.Minute) // given up
		stop()
		_, stop = serve(t, nodes, Config{}, 1, func(n string) Handler[load] { return runs.handler(n, time.Second/2) })
		defer stop()
		submitAll(t, q, 1)
		pass(time.Second)
		require.Equal(t, 1, runs.count())
	})
}

// More calls than there may be commands on their way.
func TestWhoSubmitsToAClosedNodeIsToldSo(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		q, err := Open[load](nodes[0], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		require.NoError(t, nodes[0].Close())
		for range 2 * wantFlights {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			_, err := q.Submit(ctx, load{})
			cancel()
			require.ErrorIs(t, err, consensus.ErrClosed)
		}
	})
}
