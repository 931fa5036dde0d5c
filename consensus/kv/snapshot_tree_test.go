package kv

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEverySnapshotKeepsItsContentWhileLaterOnesAreMade(t *testing.T) {
	const keys, rounds = 3 * treeWidth * treeWidth, 12 // enough for three levels
	r := rand.New(rand.NewPCG(1, 2))
	snapshots, models := []Snapshot[int]{{}}, []map[string]int{{}}
	change := func(from, to int, deleted float64) {
		changes, model := map[string]*item[int]{}, maps.Clone(models[len(models)-1])
		for i := from; i < to; i++ {
			key := fmt.Sprintf("%05d", i)
			if r.Float64() < deleted {
				changes[key] = nil
				delete(model, key)
			} else {
				changes[key] = &item[int]{key: key, value: r.Int()}
				model[key] = changes[key].value
			}
		}
		snapshots = append(snapshots, Snapshot[int]{items: snapshots[len(snapshots)-1].items.with(changes)})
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
	require.Nil(t, snapshots[len(snapshots)-1].items.children, "one key needs one level")
	change(0, 1, 1)

	for i, s := range snapshots {
		var order []string
		for key, value := range s.All() {
			got, _, err := s.Get(key)
			if order = append(order, key); err != nil || got != value || value != models[i][key] {
				t.Fatalf("snapshot %d has %d and %d (%v) at %s, not %d", i, value, got, err, key, models[i][key])
			}
		}
		require.True(t, slices.Equal(slices.Sorted(maps.Keys(models[i])), order), "the keys of snapshot %d", i)
		for _, absent := range []string{"", "05000.5", "z"} {
			_, _, err := s.Get(absent)
			require.ErrorIs(t, err, ErrNotFound)
		}
	}
}

func TestALoopOverALargeSnapshotStopsEarly(t *testing.T) {
	changes := map[string]*item[int]{}
	for i := range 4 * treeWidth {
		key := fmt.Sprintf("%03d", i)
		changes[key] = &item[int]{key: key, value: i}
	}
	changes["100"].err, changes["200"].err = errors.New("first"), errors.New("second")
	s := Snapshot[int]{items: new(itemTree[int]).with(changes)}

	require.EqualError(t, s.Err(), "first")
	seen := 0
	for _, value := range s.All() {
		if seen++; value == 150 {
			break
		}
	}
	require.Equal(t, 150, seen)
}
