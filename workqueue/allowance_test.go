package workqueue

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// The node that submits the tasks runs none, so that in a volatile queue all are stolen.
func TestWhatATaskHasOfItsOwnGoesBeforeTheConfigOfWhoRunsIt(t *testing.T) {
	testsize.Large(t)
	inBothModes(t, 2, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		at := func(int, error) time.Duration { return 0 }
		_, stop := serve(t, nodes[1:], Config{Mode: mode, MaxAttempts: 2, Timeout: time.Minute, Backoff: at}, 4, func(string) Handler[load] {
			return func(ctx context.Context, task *Task[load]) error {
				began := time.Now()
				<-ctx.Done()
				if time.Since(began) != time.Duration(task.Payload.N)*time.Second {
					return Dead(errors.New("it had another time"))
				}
				return context.Cause(ctx)
			}
		})
		defer stop()
		q, err := Open[load](nodes[0], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		for _, c := range []struct {
			seconds, attempts int
			opts              []TaskOption
		}{
			{60, 2, nil},
			{60, 1, []TaskOption{MaxAttempts(1)}},
			{3, 2, []TaskOption{Timeout(3 * time.Second)}},
			{300, 5, []TaskOption{MaxAttempts(5), Timeout(5 * time.Minute)}},
		} {
			id, err := q.Submit(t.Context(), load{c.seconds}, c.opts...)
			require.NoError(t, err)
			want := Result{State: "dead", Err: ErrTimeout.Error(), Attempts: c.attempts, Node: "n1"}
			r, err := q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, want, r)
			if mode == Volatile {
				continue
			}
			n, err := q.Redrive(t.Context(), Filter{IDs: []TaskID{id}})
			require.NoError(t, err)
			require.Equal(t, 1, n)
			r, err = q.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, want, r, "once more")
		}
	})
}

func TestWhatATaskHasOfItsOwnIsShown(t *testing.T) {
	bubble(t, 1, func(t *testing.T, w *world, nodes []*node) {
		q, err := Open[load](nodes[0], "jobs", Config{})
		require.NoError(t, err)
		id, err := q.Submit(t.Context(), load{}, MaxAttempts(3), Timeout(time.Minute))
		require.NoError(t, err)
		_, err = q.Submit(t.Context(), load{})
		require.NoError(t, err)
		for x, err := range q.List(t.Context(), Filter{}) {
			require.NoError(t, err)
			want := executor.Limits{}
			if x.ID == id {
				want = executor.Limits{Attempts: 3, Timeout: time.Minute}
			}
			require.Equal(t, want, executor.Limits{Attempts: x.MaxAttempts, Timeout: x.Timeout})
		}
		seen := make(chan executor.Limits, 1)
		look := func(next Run) Run {
			return func(ctx context.Context, x TaskInfo) error {
				if x.ID == id {
					seen <- executor.Limits{Attempts: x.MaxAttempts, Timeout: x.Timeout}
				}
				return next(ctx, x)
			}
		}
		ctx, stop := context.WithCancel(t.Context())
		handled := make(chan error)
		go func() {
			handled <- q.Handle(ctx, func(context.Context, *Task[load]) error { return nil }, Workers{Use: []Middleware{look}})
		}()
		require.Equal(t, executor.Limits{Attempts: 3, Timeout: time.Minute}, <-seen)
		stop()
		require.NoError(t, <-handled)
	})
}

func TestAnAllowanceThatCannotBeIsRefused(t *testing.T) {
	inBothModes(t, 1, func(t *testing.T, w *world, nodes []*node, mode Mode) {
		q, err := Open[load](nodes[0], "jobs", Config{Mode: mode})
		require.NoError(t, err)
		for _, o := range []TaskOption{
			MaxAttempts(0), MaxAttempts(-1), MaxAttempts(math.MaxInt), Timeout(0), Timeout(-time.Second), Timeout(math.MaxInt64),
		} {
			_, err := q.Submit(t.Context(), load{}, o)
			var bad *InvalidError
			require.ErrorAs(t, err, &bad)
			require.ErrorIs(t, err, consensus.ErrInvalid)
		}
		s, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Zero(t, unfinished(&s))
	})
}
