package workqueue

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
)

func submitText(t *testing.T, q *Queue[string], text string, opts ...TaskOption) TaskID {
	t.Helper()
	id, err := q.Submit(t.Context(), text, opts...)
	require.NoError(t, err)
	return id
}

// handleFor runs workers for d. It returns the payload of each attempt with the second of its start.
func handleFor(t *testing.T, q *Queue[string], d time.Duration, h Handler[string]) (starts []string) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	started := make(chan string, 100)
	require.NoError(t, q.Handle(ctx, func(ctx context.Context, task *Task[string]) error {
		if started <- task.Payload + time.Now().Format(" 05"); h == nil {
			return nil
		}
		return h(ctx, task)
	}, Workers{N: 4}))
	for len(started) > 0 {
		starts = append(starts, <-started)
	}
	return starts
}

func TestATaskCanBeChangedUntilAWorkerHasIt(t *testing.T) {
	withJobs(t, 1, func(t *testing.T, q *Queue[string], _ []*node) {
		ctx, now := t.Context(), time.Now()
		early, late := submitText(t, q, "a", Delay(time.Hour)), submitText(t, q, "b", ExpireAfter(time.Minute))
		require.NoError(t, q.Reschedule(ctx, early, now.Add(2*time.Second)))
		require.NoError(t, q.Replace(ctx, early, "A"))
		require.NoError(t, q.Reschedule(ctx, late, now.Add(4*time.Second)))
		require.ErrorIs(t, q.Reschedule(ctx, late, now.Add(time.Hour)), consensus.ErrInvalid)
		var running error
		require.Equal(t, []string{"A 02", "b 04"}, handleFor(t, q, 5*time.Second, func(ctx context.Context, task *Task[string]) error {
			if task.ID == late {
				running = q.Replace(ctx, late, "B")
			}
			return nil
		}))
		require.ErrorIs(t, running, ErrStarted)
		require.ErrorIs(t, q.Replace(ctx, late, "B"), ErrNotFound)
	})
}

func TestAReplacementNeedsRoomOnlyForItsGrowth(t *testing.T) {
	withJobs(t, 1, func(t *testing.T, q *Queue[string], nodes []*node) {
		id := submitText(t, q, "first", Debounce("k", time.Hour))
		_, err := nodes[0].ledger().Do(t.Context(), command.OpBounds, &command.Bounds{Pending: 1})
		require.NoError(t, err)
		submitText(t, q, "later", Debounce("k", time.Hour))
		_, err = q.Submit(t.Context(), "longer", Debounce("k", time.Hour))
		require.ErrorIs(t, err, ErrFull)
		require.ErrorIs(t, q.Replace(t.Context(), id, "longer"), ErrFull)
		require.Equal(t, []string{"later"}, ticks(t, q))
	})
}

func TestDebounceRunsTheLastPayloadAfterTheQuietTime(t *testing.T) {
	withJobs(t, 1, func(t *testing.T, q *Queue[string], _ []*node) {
		for _, text := range []string{"a", "b", "c"} {
			submitText(t, q, text, Debounce("free", 5*time.Second))
			submitText(t, q, strings.ToUpper(text), Debounce("capped", 5*time.Second), MaxDelay(7*time.Second))
			pass(2 * time.Second)
		}
		require.Equal(t, []string{"C 07", "c 09"}, handleFor(t, q, 10*time.Second, nil))
	})
}

func TestAPayloadThatIsDebouncedDuringARunRunsAfterIt(t *testing.T) {
	for name, outcome := range map[string]error{"done": nil, "failed": errors.New("no"), "snoozed": Snooze(time.Hour)} {
		t.Run(name, func(t *testing.T) {
			withJobs(t, 1, func(t *testing.T, q *Queue[string], _ []*node) {
				submitText(t, q, "a", Debounce("k", 0))
				require.Equal(t, []string{"a 00", "c 03"}, handleFor(t, q, 10*time.Second, func(_ context.Context, task *Task[string]) error {
					if task.Payload != "a" {
						return nil
					}
					submitText(t, q, "b", Debounce("k", 0))
					submitText(t, q, "c", Debounce("k", 0))
					pass(3 * time.Second)
					return outcome
				}))
			})
		})
	}
}

func TestANewPayloadGetsNoneOfTheOldAttempts(t *testing.T) {
	withJobs(t, 1, func(t *testing.T, q *Queue[string], _ []*node) {
		id := submitText(t, q, "a", Debounce("k", 0))
		handleFor(t, q, time.Second, func(_ context.Context, task *Task[string]) error {
			return RetryAfter(time.Hour, errors.Join(errors.New("no"), task.Checkpoint(1)))
		})
		require.Equal(t, id, submitText(t, q, "b", Debounce("k", 0)))
		r, err := q.Reserve(t.Context(), time.Minute)
		require.NoError(t, err)
		resumed, err := r.Resume(new(int))
		require.NoError(t, err)
		require.Equal(t, []any{"b", 1, false}, []any{r.Payload, r.Attempt, resumed})
	})
}

func TestMistakesWithDebounceAndGroupsAreNamed(t *testing.T) {
	withJobs(t, 1, func(t *testing.T, q *Queue[string], _ []*node) {
		for want, opts := range map[string][]TaskOption{
			"debounce key is empty": {Debounce("", 0)},
			"give it a unit":        {Debounce("k", 30)},
			"needs Debounce":        {MaxDelay(time.Second)},
			"cannot be combined":    {Unique("u", 0), Debounce("k", 0)},
			"InGroup names":         {InGroup(Group{})},
			"own group":             {InGroup(Group{Queue: "jobs", ID: "d1"}), After("d1")},
		} {
			_, err := q.Submit(t.Context(), "", opts...)
			require.ErrorIs(t, err, consensus.ErrInvalid)
			require.ErrorContains(t, err, want)
		}
	})
}

func TestADebouncedTaskThatIsTooLateExpires(t *testing.T) {
	withJobs(t, 1, func(t *testing.T, q *Queue[string], _ []*node) {
		submitText(t, q, "a", Debounce("k", time.Hour))
		submitText(t, q, "b", Debounce("k", 0), Deadline(time.Now().Add(-time.Second)))
		s, err := q.Stats(t.Context())
		require.NoError(t, err)
		require.Equal(t, 1, s.Expired)
	})
}
