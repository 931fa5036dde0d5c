package machine

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
)

func TestRecyclingOutcomesChangesNeitherLaterOnesNorCopies(t *testing.T) {
	t.Parallel()
	w := newVariedWorkload(t, 4)
	w.upgrade()
	var spare, want, copies []command.Outcome
	for range 100 {
		entry, twin := w.nextEntry(), New()
		require.NoError(t, twin.Restore(w.m.Encode()))
		twin.spare = spare
		out, err := twin.Apply(w.m.applied+1, 1, entry)
		require.NoError(t, err)
		require.Empty(t, twin.spare, "the last outcome was not reused")
		kept := out
		kept.Answers, kept.Events = slices.Concat(out.Answers), slices.Concat(out.Events)
		want, copies = append(want, w.apply(entry)), append(copies, kept)
		twin.Recycle([]command.Outcome{out})
		spare = twin.spare
	}
	for i := range want {
		require.Equal(t, want[i].Answers, copies[i].Answers, "entry %d", i)
		require.Equal(t, slices.Concat(want[i].Events), copies[i].Events, "entry %d", i)
	}
}
