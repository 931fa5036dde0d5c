package itemtree

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEverySnapshotKeepsItsContentWhileLaterOnesAreMade(t *testing.T) {
	const keys, rounds = 3 * width * width, 12 // enough for three levels
	r := rand.New(rand.NewPCG(1, 2))
	snapshots, models := []Tree[int]{{}}, []map[string]int{{}}
	change := func(from, to int, deleted float64) {
		changes, model := map[string]*Item[int]{}, maps.Clone(models[len(models)-1])
		for i := from; i < to; i++ {
			key := fmt.Sprintf("%05d", i)
			if r.Float64() < deleted {
				changes[key] = nil
				delete(model, key)
			} else {
				changes[key] = &Item[int]{Key: key, Value: r.Int()}
				model[key] = changes[key].Value
			}
		}
		snapshots = append(snapshots, snapshots[len(snapshots)-1].With(changes))
		models = append(models, model)
	}

	change(keys/3, keys, 0.3)
	for range rounds {
		from := r.IntN(keys)
		change(from, min(keys, from+1<<r.IntN(13)), float64(r.IntN(3))/2)
	}
	change(0, 200, 0) // before the first key
	change(0, 0, 0)
	change(1, keys, 1)
	require.Nil(t, snapshots[len(snapshots)-1].children, "one key needs one level")
	change(0, 1, 1)

	for i, s := range snapshots {
		var order []string
		s.Leaves(func(items []*Item[int]) bool {
			for _, it := range items {
				order = append(order, it.Key)
				if found := s.Find(it.Key); found != it || it.Value != models[i][it.Key] {
					t.Fatalf("snapshot %d has %v and %v at %s, not %d", i, it, found, it.Key, models[i][it.Key])
				}
			}
			return true
		})
		require.True(t, slices.Equal(slices.Sorted(maps.Keys(models[i])), order), "the keys of snapshot %d", i)
		for _, absent := range []string{"", "05000.5", "z"} {
			require.Nil(t, s.Find(absent))
		}
	}
}
