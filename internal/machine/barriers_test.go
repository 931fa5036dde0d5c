package machine

import (
	"flag"
	"fmt"
	"reflect"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/version"
)

var (
	workloadSeeds  = flag.Uint64("workload-seeds", testsize.Pick[uint64](5, 50), "random histories of each TestVariedWorkloads test")
	workloadRounds = flag.Int("workload-rounds", testsize.Pick(5, 16), "length of those histories, in rounds of about 25 entries")
)

func forEachWorkload(t *testing.T, test func(t *testing.T, w *variedWorkload)) {
	t.Parallel()
	for seed := range *workloadSeeds {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			test(t, newVariedWorkload(t, seed))
		})
	}
}

// upgrade moves a history that began at an older version on, in half of the cases to the newest.
func (w *variedWorkload) upgrade() {
	w.m.migrate(uint8(drawOne(w.chance, version.Newest, version.Second+w.IntN(version.Newest-version.First))), w.m.clock, w.m.wall)
	w.m.limit.Slice = drawOne[uint64](w.chance, 1, 1, 2, 5, 64, 250)
}

// Each entry is applied under a new view and under an older one, and also by a machine that was just
// restored from a snapshot.
func TestVariedWorkloadsCallEveryWriteBarrier(t *testing.T) {
	testsize.Large(t)
	forEachWorkload(t, func(t *testing.T, w *variedWorkload) {
		upgradeAt := drawOne(w.chance, 0, 0, 0, *workloadRounds/4)
		for round := range *workloadRounds {
			if round == upgradeAt {
				w.upgrade()
			}
			want, older := w.m.Encode(), w.m.Freeze()
			for range 1 + w.IntN(48) {
				w.applyBesideRestored(w.nextEntry())
			}
			requireSameSnapshot(t, want, encodeView(t, older, func() {}))
		}
		require.GreaterOrEqual(t, len(w.done), 5, "too few kinds of commands succeeded")
	})
}

func (w *variedWorkload) applyBesideRestored(entry []byte) {
	t, twin, index := w.t, New(), w.m.applied+1
	require.NoError(t, twin.Restore(w.m.Encode()), "before entry %d", index)
	if w.m.Version() >= version.Second {
		require.Equal(t, w.m.memory(), twin.memory(), "memory before entry %d", index)
	}
	require.Equal(t, fmt.Sprint(w.m.NextDue()), fmt.Sprint(twin.NextDue()), "next timer before entry %d", index)
	out, err := twin.Apply(index, 1, entry)
	require.NoError(t, err, "entry %d", index)
	require.Equal(t, w.apply(entry), out, "entry %d", index)
	require.Equal(t, w.m.Digest(), twin.Digest(), "state after entry %d", index)
	require.NoError(t, w.m.Check(), "entry %d", index)
}

// A voter runs queries and encodes views under a read lock. The race detector also finds the writes that
// do not show in a snapshot.
func TestVariedWorkloadsAreReadWithoutWrites(t *testing.T) {
	testsize.Large(t)
	forEachWorkload(t, func(t *testing.T, w *variedWorkload) {
		w.upgrade()
		w.m.limit.Events = 5
		for range *workloadRounds / 2 {
			for range 40 {
				w.apply(w.nextEntry())
			}
			w.readConcurrently()
		}
	})
}

func (w *variedWorkload) readConcurrently() {
	var readers []func()
	var queries []command.Query
	var results [2][]command.Result
	for i := range results {
		view := w.m.Freeze()
		readers = append(readers, func() {
			assert.NoError(w.t, view.Encode(pauses(func() {}), func(int64) error { return nil }, func([]byte) error { return nil }))
		}, func() {
			for _, q := range queries {
				results[i] = append(results[i], w.m.Query(&q))
			}
			w.m.NextDue()
			w.m.Encode()
		})
	}
	w.apply(w.nextEntry()) // so that the views have saved records
	queries = w.queries()
	before := w.m.Digest()
	var group sync.WaitGroup
	for _, read := range readers {
		group.Go(read)
	}
	group.Wait()
	require.Equal(w.t, before, w.m.Digest(), "a reader changed the state")
	require.Equal(w.t, results[0], results[1])
}

// queries draws several queries of every kind, including kinds that do not exist.
func (w *variedWorkload) queries() []command.Query {
	const kinds, each = 40, 4
	all := make([]command.Query, kinds*each)
	for i := range all {
		q := &all[i]
		w.fill(reflect.ValueOf(q).Elem(), "")
		q.Kind, q.Session = command.QueryKind(i/each), w.session()
		if id := w.task(); id != 0 && w.IntN(2) == 0 {
			q.N, q.Name = uint64(id), w.m.QueueOf(id)
		}
		if w.IntN(2) == 0 {
			q.Rev, q.After, q.Filter, q.Limit = command.Rev(w.Uint64N(uint64(w.m.LastRev)+1)), "", command.TaskFilter{}, 0
		}
	}
	return all
}
