package workqueue

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/structpb"
)

var errAttempt = errors.New("failed")

// received empties a channel.
func received(c chan bool) (all []bool) {
	for len(c) > 0 {
		all = append(all, <-c)
	}
	return all
}

func TestLastAttemptMarksTheAttemptWhoseFailureKills(t *testing.T) {
	t.Parallel()
	inBothModes(t, 1, func(t *testing.T, _ *world, nodes []*node, mode Mode) {
		q, err := Open[load](nodes[0], "jobs", Config{Mode: mode, MaxAttempts: 3})
		require.NoError(t, err)
		inHandler, inMiddleware, snoozed := make(chan bool, 10), make(chan bool, 10), false
		record := func(next Run) Run {
			return func(ctx context.Context, i TaskInfo) error { inMiddleware <- i.LastAttempt; return next(ctx, i) }
		}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			ended <- q.Handle(ctx, func(_ context.Context, task *Task[load]) error {
				inHandler <- task.LastAttempt
				if task.LastAttempt && !snoozed {
					snoozed = true
					return Snooze(time.Second)
				}
				return RetryAfter(time.Second, errAttempt)
			}, Workers{N: 1, Use: []Middleware{record}})
		}()
		defer func() { stop(); require.NoError(t, <-ended) }()
		expect := func(id TaskID, want ...bool) {
			t.Helper()
			pass(time.Minute)
			require.Equal(t, want, received(inHandler))
			require.Equal(t, want, received(inMiddleware))
			result, _ := q.Wait(t.Context(), id)
			require.Equal(t, "dead", result.State)
		}

		id := submitLoad(t, q, 0)
		expect(id, false, false, true, true)
		expect(submitLoad(t, q, 0, MaxAttempts(1)), true)
		if mode == Durable {
			_, err = q.Redrive(t.Context(), Filter{IDs: []TaskID{id}})
			require.NoError(t, err)
			expect(id, false, false, true)
		}
	})
}

func TestALostWorkerDoesNotBringTheLastAttemptCloser(t *testing.T) {
	t.Parallel()
	bubble(t, 2, func(t *testing.T, _ *world, nodes []*node) {
		cfg := Config{MaxAttempts: 2}
		qs, stopLost := serve(t, nodes[:1], cfg, 1, func(string) Handler[load] {
			return func(ctx context.Context, _ *Task[load]) error { <-ctx.Done(); return ctx.Err() }
		})
		defer stopLost()
		submitLoad(t, qs[0], 0)
		pass(time.Second)
		nodes[0].kill()
		last := make(chan bool, 10)
		_, stop := serve(t, nodes[1:], cfg, 1, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				if len(last) == 0 && task.Attempt != 2 {
					t.Errorf("the attempt after the lost one has number %d", task.Attempt)
				}
				last <- task.LastAttempt
				return errAttempt
			}
		})
		defer stop()
		pass(2 * time.Minute)
		require.Equal(t, []bool{false, true}, received(last))
	})
}

func TestTasksOfBatchesAndReservationsKnowTheirLastAttempt(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		last := make(chan bool, 10)
		q, stop := serveBatches(t, nodes[0], Config{MaxAttempts: 2}, Batch{}, Workers{}, func(_ context.Context, tasks []*BatchTask[load]) error {
			last <- tasks[0].LastAttempt
			return errAttempt
		})
		submitLoad(t, q, 0)
		pass(time.Minute)
		stop()
		require.Equal(t, []bool{false, true}, received(last))

		submitLoad(t, q, 0)
		for _, want := range []bool{false, true} {
			r, err := q.Reserve(t.Context(), time.Minute)
			require.NoError(t, err)
			require.Equal(t, want, r.LastAttempt)
			require.NoError(t, r.Nack(t.Context(), errAttempt))
		}
	})
}

func TestEachEndMatchesOnlyItsOwnSentinel(t *testing.T) {
	ends := map[error]error{
		ErrDead: Dead(errAttempt), ErrDiscarded: Discard(nil), ErrRetryAfter: RetryAfter(time.Second, errAttempt), ErrSnoozed: Snooze(time.Second),
	}
	for own, end := range ends {
		for sentinel := range ends {
			require.Equal(t, sentinel.Error() == own.Error(), errors.Is(fmt.Errorf("wrapped: %w", end), sentinel), "%v against %v", own, sentinel)
		}
		require.NotErrorIs(t, errAttempt, own)
	}
	require.ErrorIs(t, ends[ErrDead], errAttempt)
}

func TestAHandlerThatWrapsASentinelEndsItsTask(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		qs, stop := serve(t, nodes, Config{}, 1, func(string) Handler[load] {
			return func(_ context.Context, task *Task[load]) error {
				return fmt.Errorf("bad input: %w", []error{ErrDead, ErrDiscarded}[task.Payload.N])
			}
		})
		defer stop()
		requireEnd(t, qs[0], submitLoad(t, qs[0], 0), "dead", 1)
		requireEnd(t, qs[0], submitLoad(t, qs[0], 1), "discarded", 1)
	})
}

func TestOpenNamesTheRemedyForAProtobufMessage(t *testing.T) {
	bubble(t, 1, func(t *testing.T, _ *world, nodes []*node) {
		_, err := Open[*structpb.Value](nodes[0], "events", Config{})
		require.ErrorContains(t, err, "such as protobuf, wrap the value in a struct with MarshalBinary and UnmarshalBinary")
	})
}
