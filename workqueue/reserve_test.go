package workqueue

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/wire"
)

func TestLoopsOfTheirOwnHaveEachTaskOnce(t *testing.T) {
	testsize.Medium(t)
	bubble(t, 3, func(t *testing.T, w *world, nodes []*node) {
		var mu sync.Mutex
		runs := map[int]int{}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var loops sync.WaitGroup
		var q *Queue[load]
		for _, n := range nodes {
			mine, err := Open[load](n, "jobs", Config{})
			require.NoError(t, err)
			q = mine
			for range 3 {
				loops.Go(func() {
					for {
						r, err := mine.Reserve(ctx, time.Minute)
						if err != nil {
							if !errors.Is(err, context.Canceled) {
								t.Error(err)
							}
							return
						}
						pass(5 * time.Millisecond)
						mu.Lock()
						runs[r.Payload.N]++
						mu.Unlock()
						if err := errors.Join(r.SetResult(r.Payload.N), r.Ack(context.Background())); err != nil {
							t.Error(err)
						}
					}
				})
			}
		}
		pass(time.Second)
		began := w.commands(command.OpWant) + w.commands(command.OpFinish)
		for n, id := range submitAll(t, q, 300) {
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, 1, r.Attempts)
			var got int
			require.NoError(t, r.Into(&got))
			require.Equal(t, n, got)
		}
		require.LessOrEqual(t, w.commands(command.OpWant)+w.commands(command.OpFinish)-began, 2*300+20)
		cancel()
		loops.Wait()
		for n := range 300 {
			require.Equal(t, 1, runs[n], "task %d", n)
		}
		pass(time.Second)
		s, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Empty(t, s.Nodes, "who stopped wants nothing")
	})
}

func TestAReservationEndsByItself(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{MaxAttempts: 3, Backoff: func(int, error) time.Duration { return 0 }})
		require.NoError(t, err)
		id, err := q.Submit(t.Context(), load{1})
		require.NoError(t, err)
		r, err := q.Reserve(t.Context(), 10*time.Second)
		require.NoError(t, err)
		require.Equal(t, []any{id, 1, load{1}}, []any{r.ID, r.Attempt, r.Payload})
		pass(9 * time.Second)
		require.NoError(t, r.Extend(10*time.Second))
		require.NoError(t, r.Checkpoint("halfway"))
		pass(9 * time.Second)
		require.NoError(t, r.Context().Err())
		pass(2 * time.Second)
		require.ErrorIs(t, context.Cause(r.Context()), ErrTimeout)
		require.ErrorIs(t, r.Extend(time.Second), ErrTimeout)
		require.ErrorIs(t, r.Ack(t.Context()), ErrTimeout, "late is late")
		require.ErrorIs(t, r.Nack(t.Context(), nil), ErrTimeout)

		again, err := q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		require.Equal(t, []any{id, 2}, []any{again.ID, again.Attempt})
		require.Greater(t, again.Claim, r.Claim)
		var at string
		ok, err := again.Resume(&at)
		require.NoError(t, err)
		require.Equal(t, []any{true, "halfway"}, []any{ok, at})
		require.NoError(t, again.Nack(t.Context(), nil))
		again, err = q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		require.Equal(t, 2, again.Attempt, "what is handed back has not been tried")
		require.NoError(t, again.Nack(t.Context(), RetryAfter(time.Minute, errors.New("busy"))))
		began := time.Now()
		again, err = q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		require.InDelta(t, time.Minute, time.Since(began), float64(time.Second))
		require.Equal(t, 3, again.Attempt)
		require.NoError(t, again.Nack(t.Context(), errors.New("broken")))
		require.NoError(t, again.Nack(t.Context(), errors.New("broken")), "it may be repeated")
		require.ErrorIs(t, again.Ack(t.Context()), consensus.ErrInvalid)
		require.ErrorIs(t, again.Extend(time.Hour), consensus.ErrInvalid)
		res, err := q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, Result{State: "dead", Err: "broken", Attempts: 3, Node: "n0"}, res)
	})
}

func TestALostReservationCannotBeAcknowledged(t *testing.T) {
	bubble(t, 2, func(t *testing.T, w *world, nodes []*node) {
		cfg := Config{Lease: 3 * time.Second}
		a, err := Open[load](nodes[0], "jobs", cfg)
		require.NoError(t, err)
		b, err := Open[load](nodes[1], "jobs", cfg)
		require.NoError(t, err)
		id, err := a.Submit(t.Context(), load{1})
		require.NoError(t, err)
		first, err := a.Reserve(t.Context(), time.Hour)
		require.NoError(t, err)
		ended := make(chan time.Time, 1)
		context.AfterFunc(first.Context(), func() { ended <- time.Now() })
		w.set(func() {
			for _, s := range w.sessions {
				s.cut = s.cut || s.node == "n0" && s.ttl == 3*time.Second
			}
		})
		second, err := b.Reserve(t.Context(), time.Hour)
		require.NoError(t, err)
		require.Equal(t, []any{id, 2}, []any{second.ID, second.Attempt})
		require.Greater(t, second.Claim, first.Claim)
		require.True(t, (<-ended).Before(time.Now()), "the first had to stop before the second could begin")
		require.ErrorIs(t, context.Cause(first.Context()), consensus.ErrSessionExpired)
		require.ErrorIs(t, first.Ack(t.Context()), consensus.ErrSessionExpired)
		require.NoError(t, second.Ack(t.Context()))

		id, err = a.Submit(t.Context(), load{2})
		require.NoError(t, err)
		third, err := b.Reserve(t.Context(), time.Hour)
		require.NoError(t, err)
		require.NoError(t, a.Cancel(t.Context(), id, "enough"))
		<-third.Context().Done()
		require.ErrorIs(t, context.Cause(third.Context()), ErrCancelled)
		require.ErrorIs(t, third.Ack(t.Context()), ErrCancelled)
	})
}

func TestAnAckWithoutAnAnswerIsUnknownAndGoesOn(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{Lease: time.Hour})
		require.NoError(t, err)
		id, err := q.Submit(t.Context(), load{1})
		require.NoError(t, err)
		r, err := q.Reserve(t.Context(), time.Hour)
		require.NoError(t, err)
		w.set(func() { w.noQuorum = true })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err = r.Ack(ctx)
		require.ErrorIs(t, err, consensus.ErrUnknown)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		w.set(func() { w.noQuorum = false })
		unknown, ok := errors.AsType[*consensus.UnknownError](err)
		require.True(t, ok)
		require.NoError(t, unknown.Retry(t.Context()))
		require.NoError(t, r.Ack(t.Context()))
		res, err := q.Wait(t.Context(), id)
		require.NoError(t, err)
		require.Equal(t, "done", res.State)
	})
}

func TestWhoLeavesWaitsForWhatIsReserved(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), load{1})
		require.NoError(t, err)
		r, err := q.Reserve(t.Context(), time.Hour)
		require.NoError(t, err)
		waiting := make(chan error, 1)
		w.work.Go(func() { _, err := q.Reserve(context.Background(), time.Hour); waiting <- err })
		pass(time.Second)
		left := make(chan error, 1)
		w.work.Go(func() { left <- nodes[0].Drain(context.Background()) })
		require.ErrorIs(t, <-waiting, consensus.ErrClosed)
		pass(time.Minute)
		require.Empty(t, left)
		require.ErrorIs(t, r.Extend(time.Hour), consensus.ErrClosed)
		require.NoError(t, r.Ack(t.Context()))
		require.NoError(t, <-left)
		_, err = q.Reserve(t.Context(), time.Hour)
		require.ErrorIs(t, err, consensus.ErrClosed)
	})
}

func TestReserveRefusesWhatCannotWork(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		v, err := Open[load](nodes[0], "volatile", Config{Mode: Volatile})
		require.NoError(t, err)
		q, err := Open[load](nodes[0], "jobs", Config{MaxAttempts: 1})
		require.NoError(t, err)
		_, err = v.Reserve(t.Context(), time.Hour)
		require.ErrorIs(t, err, consensus.ErrInvalid)
		_, err = q.Reserve(t.Context(), 0)
		require.ErrorIs(t, err, consensus.ErrInvalid)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for range 2 {
			_, err = q.Reserve(short, time.Hour)
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		other, err := Open[string](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		id, err := other.Submit(t.Context(), "no load")
		require.NoError(t, err)
		_, err = q.Reserve(t.Context(), time.Hour)
		require.ErrorIs(t, err, wire.ErrMalformed)
		info := infoOf(t, q, id)
		require.Equal(t, "ready", info.State)
		require.Zero(t, info.Attempts)
		require.Contains(t, info.Err, "cannot be decoded")
	})
}

// The ledger gives the task to the same node again, and the news of that overtake the answer.
func TestWhoHandsATaskBackHearsSoAlsoWhenItReturnsAtOnce(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		submitAll(t, q, 1)
		first, err := q.Reserve(t.Context(), time.Hour)
		require.NoError(t, err)
		second := make(chan *Reservation[load], 1)
		w.work.Go(func() {
			r, err := q.Reserve(context.Background(), time.Hour)
			if err != nil {
				t.Error(err)
			}
			second <- r
		})
		pass(time.Second)
		w.set(func() { w.late = 10 * time.Millisecond })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, first.Nack(ctx, nil))
		require.NoError(t, (<-second).Ack(ctx))
	})
}

// slowly is a ctx of somebody who takes long to look whether it has ended.
type slowly struct {
	context.Context
	looks atomic.Int32
}

func (c *slowly) Done() <-chan struct{} {
	if c.looks.Add(1) == 1 {
		pass(time.Minute)
	}
	return c.Context.Done()
}

// The task came, was handed back for the end of ctx, and the error said nothing.
func TestAReserveThatFindsOutLateSaysWhy(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), load{})
		require.NoError(t, err)
		for range 20 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := q.Reserve(&slowly{Context: ctx}, time.Minute)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			cancel()
		}
	})
}

func TestNothingIsReservedByARetry(t *testing.T) {
	testsize.Medium(t)
	for d := time.Millisecond / 2; d < 20*time.Millisecond; d += time.Millisecond {
		bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
			q, err := Open[load](nodes[0], "jobs", Config{})
			require.NoError(t, err)
			submitAll(t, q, 1)
			other, err := Open[int](nodes[0], "jobs", Config{})
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			_, err = other.Reserve(ctx, time.Minute)
			require.Error(t, err)
			require.NotErrorIs(t, err, consensus.ErrUnknown)
		})
	}
}
