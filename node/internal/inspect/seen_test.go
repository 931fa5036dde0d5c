package inspect

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestSeenTasksSurviveTheirText(t *testing.T) {
	t.Parallel()
	seen, err := ParseSeen([]string{Seen{1 << 60, 1<<60 + 17}.String(), "d5", Seen{3, 4, 5}.String()})
	require.NoError(t, err)
	require.Equal(t, Seen{3, 4, 5, 1 << 60, 1<<60 + 17}, seen)

	for _, bad := range []string{"", "5", "d5.", "d5.-1"} {
		_, err := ParseSeen([]string{bad})
		require.ErrorIs(t, err, consensus.ErrInvalid, bad)
	}
}

func TestAConfinedChangeNamesEachTaskOnceAndTheNewestFirst(t *testing.T) {
	t.Parallel()
	var seen Seen
	for id := range command.TaskID(maxIDs + 1) {
		seen = append(seen, id+1)
	}

	var sizes []int
	count := func(_ context.Context, _ string, f workqueue.Filter) (int, error) {
		sizes = append(sizes, len(f.IDs))
		return len(f.IDs), nil
	}
	for _, s := range []Seen{nil, seen} {
		n, err := s.Confine(count)(t.Context(), "mail", workqueue.Filter{})
		require.NoError(t, err)
		require.Equal(t, len(s), n)
	}
	require.Equal(t, []int{1, maxIDs}, sizes)
}

func TestARedriveOfSeenTasksLeavesTheOthersAndThosePastTheirDeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, ctx := nodetest.Single(t), t.Context()
		q, err := workqueue.Open[int](n, "mail", workqueue.Config{})
		require.NoError(t, err)

		// Unseen tasks stand alone, fill more than one read, and come last.
		const tasks, late = 3 * minLookahead, 2
		var seen Seen
		var stay []workqueue.TaskID
		for i := range tasks {
			lifetime := time.Hour
			if i == late {
				lifetime = time.Minute
			}
			id, err := q.Submit(ctx, i, workqueue.Deadline(time.Now().Add(lifetime)))
			require.NoError(t, err)
			r, err := q.Reserve(ctx, time.Minute)
			require.NoError(t, err)
			require.NoError(t, r.Nack(ctx, workqueue.Dead(errors.New("refused"))))

			unseen := i == 0 || i == 5 || (i > 10 && i < 2*minLookahead) || i == tasks-1
			if !unseen {
				number, err := parseID(string(id))
				require.NoError(t, err)
				seen = append(seen, number)
			}
			if unseen || i == late {
				stay = append(stay, id)
			}
		}
		time.Sleep(2 * time.Minute)

		redrive, dead := New(n).RedriveSeen(seen), workqueue.Filter{States: []string{"dead"}}
		limited := dead
		limited.Limit = 4
		first, err := redrive(ctx, "mail", limited)
		require.NoError(t, err)
		rest, err := redrive(ctx, "mail", dead)
		require.NoError(t, err)
		require.Equal(t, []int{4, len(seen) - 5}, []int{first, rest})

		var left []workqueue.TaskID
		for task, err := range q.List(ctx, dead) {
			require.NoError(t, err)
			left = append(left, task.ID)
		}
		require.Equal(t, stay, left)
	})
}
