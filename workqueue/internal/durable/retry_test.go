package durable

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/seam/queuehost"
	"github.com/clatter-go/clatter/workqueue/internal/executor"
)

// lateLedger leaves the outcome of every command unknown, and gives its answer to Retry.
type lateLedger struct {
	queuehost.Ledger
	answer command.Result
}

func (l lateLedger) Do(context.Context, command.Op, command.Message) (command.Result, error) {
	resend := func(context.Context) (command.Result, error) { return l.answer, nil }
	return command.Result{}, outcome.Unanswered(context.DeadlineExceeded, resend)
}

// answeredLate returns a queue on a lateLedger, and its log.
func answeredLate(answer command.Result) (*Queue, *strings.Builder) {
	log := new(strings.Builder)
	env := &executor.Env{Ledger: lateLedger{answer: answer}, Log: slog.New(slog.NewTextHandler(log, nil))}
	return &Queue{Executor: &executor.Executor{Name: "jobs"}, engine: &Engine{Env: env}}, log
}

func TestRetryOfRemoveCronStopsTheLocalSchedule(t *testing.T) {
	for name, c := range map[string]struct {
		answer command.Code
		want   error
	}{
		"removed": {command.OK, nil},
		"refused": {command.Invalid, consensus.ErrInvalid},
	} {
		t.Run(name, func(t *testing.T) {
			d, _ := answeredLate(command.Result{Code: c.answer})
			running, stop := context.WithCancelCause(t.Context())
			defer stop(nil)
			d.crons = map[string]*timetable{"nightly": {stop: stop}}

			err := d.RemoveCron(t.Context(), "nightly")
			require.ErrorIs(t, err, consensus.ErrUnknown)
			require.NoError(t, running.Err(), "the cluster may still have the schedule")

			_, err = consensus.Retry[any](t.Context(), err)
			require.ErrorIs(t, err, c.want)
			removed := c.want == nil
			require.Equal(t, removed, running.Err() != nil, "whether it has stopped")
			require.Equal(t, removed, len(d.crons) == 0, "whether it is forgotten")
		})
	}
}

func TestRetryOfAControlWarnsOfAMissingQueue(t *testing.T) {
	for what, call := range map[string]func(context.Context, *Queue) error{
		"pause":           func(ctx context.Context, d *Queue) error { return d.Pause(ctx, "pause", true) },
		"reset overrides": func(ctx context.Context, d *Queue) error { return d.Override(ctx, &command.OverrideQueue{}) },
		"pause key": func(ctx context.Context, d *Queue) error {
			return d.ControlKey(ctx, "pause key", &command.ControlKey{})
		},
	} {
		t.Run(what, func(t *testing.T) {
			for n, warnings := range map[uint64]int{0: 0, command.NoSuchQueue: 1} {
				d, log := answeredLate(command.Result{N: n})
				err := call(t.Context(), d)
				require.ErrorIs(t, err, consensus.ErrUnknown)
				require.Empty(t, log.String())

				_, err = consensus.Retry[any](t.Context(), err)
				require.NoError(t, err)
				require.Equal(t, warnings, strings.Count(log.String(), "no queue of this name exists"))
				require.Equal(t, warnings, strings.Count(log.String(), what))
			}
		})
	}
}

func TestRetryOfRemoveCronSparesAScheduleThatWasAddedSince(t *testing.T) {
	d, _ := answeredLate(command.Result{})
	err := d.RemoveCron(t.Context(), "nightly")
	require.ErrorIs(t, err, consensus.ErrUnknown)

	running, stop := context.WithCancelCause(t.Context())
	defer stop(nil)
	d.crons = map[string]*timetable{"nightly": {stop: stop}}

	_, err = consensus.Retry[any](t.Context(), err)
	require.NoError(t, err)
	require.NoError(t, running.Err())
	require.Len(t, d.crons, 1)
}
