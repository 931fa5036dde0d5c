package placement

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatExtendAcceptsIsAPlacementAtRest(t *testing.T) {
	forAll(t, func(w *world) {
		plain := w.IntN(3) == 0
		draw := func(s *Shard) {
			if !plain {
				s.Weight, s.Labels = 1+w.IntN(3), []map[string]string{nil, nil, {"gpu": "yes"}}[w.IntN(3)]
				s.Pin = []string{"n0", "", "", "", "", ""}[w.IntN(6)]
			}
		}
		for i := range w.shards {
			draw(&w.shards[i])
		}
		for i := range w.nodes {
			if n := &w.nodes[i]; !plain {
				n.Weight, n.Cap, n.Labels = 1+w.IntN(2), w.IntN(2)*w.IntN(30), map[string]string{"gpu": []string{"yes", "no"}[w.IntN(2)]}
			}
		}
		for i := range 10 {
			w.settle()
			split := w.IntN(len(w.shards) + 1)
			removes := !plain && split < len(w.shards) && w.IntN(3) == 0
			if removes {
				w.shards = w.shards[:len(w.shards)-1]
			} else {
				w.shards = append(w.shards, Shard{Name: fmt.Sprint("new", i), Weight: 1})
				draw(&w.shards[len(w.shards)-1])
			}
			slots, ok := new(Placer).Extend(slices.Clone(w.nodes), slices.Clone(w.shards[split:]), Summarize(w.shards[:split]))
			require.True(w, ok || !plain, "an equal shard needs no move")
			for i, slot := range slots {
				w.shards[split+i].Slot = slot
			}
			require.False(w, ok && w.step(), "Place has more to do")
		}
	})
}

func TestSpreadGivesASmallGroupToTheFirstNodesAndComesToRest(t *testing.T) {
	nodes, pl := []Node{{Name: "a"}, {Name: "b"}, {Name: "c"}, {Name: "d"}}, Placer{Spread: true}
	shards := []Shard{{Node: "c"}, {Node: "d", Chosen: true}}
	for _, want := range []int{1, 0} {
		slots, moves := pl.Place(nodes, shards, 10)
		require.Equal(t, []Slot{{Node: "a"}, {Node: "d", Chosen: true}}, slots)
		require.Equal(t, want, moves)
		shards[0].Slot = slots[0]
	}
}
