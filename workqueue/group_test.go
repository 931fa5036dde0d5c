package workqueue

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

func openGroup(t *testing.T, q *Queue[string], final string, opts ...TaskOption) Group {
	g, err := q.OpenGroup(t.Context(), final, opts...)
	require.NoError(t, err)
	return g
}

func groupCounts(t *testing.T, q *Queue[string], g Group) GroupInfo {
	info, err := q.GroupInfo(t.Context(), g.ID)
	require.NoError(t, err)
	info.Active = time.Time{}
	return info
}

func TestTheFinalTaskRunsOnceHoweverTheMembersEnd(t *testing.T) {
	withJobs(t, 1, func(t *testing.T, q *Queue[string], nodes []*node) {
		ctx, g := t.Context(), openGroup(t, q, "final")
		other, err := Open[string](nodes[0], "other", Config{})
		require.NoError(t, err)
		submitText(t, q, "done", InGroup(g))
		submitText(t, q, "orphan", InGroup(g), After(submitText(t, q, "dead", InGroup(g), Delay(time.Second))))
		submitText(t, other, "expired", InGroup(g), ExpireAfter(time.Second))
		require.NoError(t, other.Cancel(ctx, submitText(t, other, "cancelled", InGroup(g)), ""))
		_, err = other.Purge(ctx, Filter{States: []string{"ready"}, IDs: []TaskID{submitText(t, other, "purged", InGroup(g))}})
		require.NoError(t, err)
		submitText(t, other, "deleted", InGroup(g))
		require.NoError(t, q.CloseGroup(ctx, g.ID))
		require.NoError(t, q.RunNow(ctx, g.ID))
		require.Equal(t, []string{"done 00", "dead 01"}, handleFor(t, q, 2*time.Second, func(_ context.Context, task *Task[string]) error {
			if task.Payload == "dead" {
				return Dead(errors.New("no"))
			}
			return nil
		}))
		require.NoError(t, other.Delete(ctx, DeleteOptions{Force: true}))
		require.Equal(t, []string{"final 02"}, handleFor(t, q, time.Second, nil))
		require.Equal(t, GroupInfo{Total: 7, Succeeded: 1, Dead: 3, Cancelled: 3, Closed: true, Ended: true}, groupCounts(t, q, g))

		_, err = q.Redrive(ctx, Filter{Group: g.ID})
		require.NoError(t, err)
		require.NoError(t, q.CloseGroup(ctx, g.ID))
		require.Equal(t, []string{"dead 03", "orphan 03"}, handleFor(t, q, time.Second, nil))
		require.Equal(t, 3, groupCounts(t, q, g).Succeeded)
	})
}

func TestAGroupWaitsForItsCloseAndForWhatMembersAdd(t *testing.T) {
	withJobs(t, 1, func(t *testing.T, q *Queue[string], _ []*node) {
		outer := openGroup(t, q, "outer")
		g := openGroup(t, q, "inner", InGroup(outer))
		require.NoError(t, q.CloseGroup(t.Context(), outer.ID))
		submitText(t, q, "first", InGroup(g))
		require.Equal(t, []string{"first 00"}, handleFor(t, q, time.Second, nil))
		submitText(t, q, "parent", InGroup(g))
		require.NoError(t, q.CloseGroup(t.Context(), g.ID))
		require.Equal(t, []string{"parent 01", "child 02", "inner 04", "outer 04"}, handleFor(t, q, 5*time.Second, func(ctx context.Context, task *Task[string]) error {
			switch task.Payload {
			case "parent":
				submitText(t, q, "child", InGroup(g), Delay(time.Second))
			case "child": // a cancelled member counts only when its handler has returned
				defer pass(2 * time.Second)
				return q.Cancel(ctx, task.ID, "")
			}
			return nil
		}))
	})
}

func TestARefusedMemberDoesNotFailConcurrentSubmits(t *testing.T) {
	withJobs(t, 1, func(t *testing.T, q *Queue[string], _ []*node) {
		g := openGroup(t, q, "final")
		require.NoError(t, q.CloseGroup(t.Context(), g.ID))
		opts := []TaskOption{Priority(0), InGroup(g), InGroup(Group{Queue: "other", ID: g.ID}), After("dffff")}
		var errs [40]error
		var all sync.WaitGroup
		for i := range errs {
			all.Go(func() { _, errs[i] = q.Submit(t.Context(), "", opts[i%4]) })
		}
		all.Wait()
		for i, err := range errs {
			require.ErrorIs(t, err, []error{nil, ErrGroupEnded, ErrNotFound, ErrNotFound}[i%4])
		}
	})
}

func TestAGroupCountsMoreMembersThanItsQueueKeeps(t *testing.T) {
	testsize.Large(t)
	withJobs(t, 1, func(t *testing.T, q *Queue[string], _ []*node) {
		const batches, each = 12, 10_000
		g := openGroup(t, q, "final")
		for range batches {
			_, err := q.SubmitAll(t.Context(), func(yield func(string, []TaskOption) bool) {
				for i := 0; i < each && yield("", nil); i++ {
				}
			}, InGroup(g))
			require.NoError(t, err)
		}
		require.NoError(t, q.CloseGroup(t.Context(), g.ID))
		go func() {
			_ = q.Handle(t.Context(), func(context.Context, *Task[string]) error { return nil }, Workers{N: 8})
		}()
		seen := slices.Collect(q.GroupProgress(t.Context(), g.ID))
		require.Equal(t, batches*each, seen[0].Total)
		require.Equal(t, batches*each, seen[len(seen)-1].Done)
		result, err := q.Wait(t.Context(), g.ID)
		require.NoError(t, err)
		require.Equal(t, []any{"done", 1}, []any{result.State, result.Attempts})
	})
}
