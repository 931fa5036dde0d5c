package placement

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// world applies Place to its own output, and counts the changes of owner.
type world struct {
	*testing.T
	*rand.Rand
	nodes  []Node
	shards []Shard
	budget int
	moved  map[int]int
}

// forAll runs a test on random numbers of equal nodes and unplaced shards.
func forAll(t *testing.T, test func(w *world)) {
	t.Parallel()
	for seed := range testsize.Pick[uint64](60, 5000) {
		w := &world{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), moved: map[int]int{}}
		w.budget = 1 + w.IntN(20)
		for i := range 2 + w.IntN(8) {
			w.nodes = append(w.nodes, Node{Name: fmt.Sprint("n", i), Weight: 1})
		}
		for i := range 1 + w.IntN(120) {
			w.shards = append(w.shards, Shard{Name: fmt.Sprint(i), Weight: 1})
		}
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { w.T = t; test(w) }) {
			return
		}
	}
}

func (w *world) step() (changed bool) {
	slots, moves := new(Placer).Place(w.nodes, w.shards, w.budget)
	optional := 0
	for i, slot := range slots {
		s := &w.shards[i]
		if slot.Owner() != s.Owner() {
			w.moved[i]++
			s.Failed = false
			if slices.ContainsFunc(w.nodes, func(n Node) bool { return n.Name == s.Owner() && Matches(n.Labels, s.Labels) }) {
				optional++
			}
		}
		changed, s.Slot = changed || slot != s.Slot, slot
	}
	require.Equal(w, optional, moves)
	require.LessOrEqual(w, moves, w.budget)
	return changed
}

// settle returns the weight that has moved.
func (w *world) settle() (weight int) {
	clear(w.moved)
	for steps := 0; w.step(); steps++ {
		require.Less(w, steps, 2000, "the placement does not settle")
	}
	for i, n := range w.moved {
		weight += n * w.shards[i].Weight
	}
	return weight
}

func (w *world) load(node string) (sum int) {
	for _, s := range w.shards {
		if s.Owner() == node {
			sum += s.Weight
		}
	}
	return sum
}

func (w *world) spread() int {
	least, most := math.MaxInt, 0
	for _, n := range w.nodes {
		least, most = min(least, w.load(n.Name)), max(most, w.load(n.Name))
	}
	return most - least
}

func TestJoinsAndLeavesMoveTheMinimumAndKeepCountsWithinOne(t *testing.T) {
	forAll(t, func(w *world) {
		w.settle()
		for i := range 6 {
			if len(w.nodes) == 1 || w.IntN(2) == 0 {
				w.nodes = append(w.nodes, Node{Name: fmt.Sprint("new", i)})
				require.Equal(w, len(w.shards)/len(w.nodes), w.settle())
			} else {
				gone := w.IntN(len(w.nodes))
				had := w.load(w.nodes[gone].Name)
				w.nodes = slices.Delete(w.nodes, gone, gone+1)
				require.Equal(w, had, w.settle())
			}
			require.LessOrEqual(w, w.spread(), 1)
			require.Zero(w, w.load(""))
		}
	})
}

func TestARollingRestartMovesEachShardAtMostTwice(t *testing.T) {
	forAll(t, func(w *world) {
		w.settle()
		clear(w.moved)
		all, before := w.nodes, slices.Clone(w.shards)
		for _, i := range w.Perm(len(all)) {
			w.nodes = slices.Delete(slices.Clone(all), i, i+1)
			w.step()
			w.nodes = all
			w.step() // the next node stops before this one has all of its shards back
		}
		for w.step() {
		}
		require.Equal(w, before, w.shards)
		require.LessOrEqual(w, slices.Max(slices.Collect(maps.Values(w.moved))), 2)
	})
}

func TestCountsFollowNodeWeights(t *testing.T) {
	forAll(t, func(w *world) {
		total := 3
		for i := range w.nodes {
			w.nodes[i].Weight = 1 + w.IntN(5)
			total += w.nodes[i].Weight
		}
		w.settle()
		w.nodes = append(w.nodes, Node{Name: "new", Weight: 3})
		require.Equal(w, w.settle(), w.load("new"))
		for _, n := range w.nodes {
			require.InDelta(w, float64(len(w.shards)*n.Weight)/float64(total), w.load(n.Name), 1.5)
		}
	})
}

func TestLoadsFollowShardWeightsAndLittleMoreThanNecessaryMoves(t *testing.T) {
	const heaviest = 10
	forAll(t, func(w *world) {
		w.shards = make([]Shard, 30*len(w.nodes))
		for i := range w.shards {
			w.shards[i] = Shard{Name: fmt.Sprint(i), Weight: 1 + w.IntN(heaviest)}
		}
		w.settle()
		w.nodes = append(w.nodes, Node{Name: "new"})
		require.LessOrEqual(w, float64(w.settle()), 1.1*float64(w.load("new")))
		require.LessOrEqual(w, w.spread(), heaviest)
		had := w.load("n0")
		w.nodes = w.nodes[1:]
		require.LessOrEqual(w, float64(w.settle()), 1.1*float64(had))
		require.LessOrEqual(w, w.spread(), heaviest)
	})
}

func TestEveryMixOfConstraintsSettlesWithinThem(t *testing.T) {
	forAll(t, func(w *world) {
		labels := []map[string]string{nil, {"a": "1"}, {"b": "1"}, {"a": "1", "b": "1"}}
		for range 4 {
			w.nodes = nil
			for _, i := range w.Perm(8)[:w.IntN(8)] {
				w.nodes = append(w.nodes, Node{Name: fmt.Sprint("n", i), Weight: w.IntN(3), Cap: w.IntN(3) * 8, Labels: labels[w.IntN(4)], Drained: w.IntN(6) == 0})
			}
			for i := range w.shards {
				s := &w.shards[i]
				s.Weight, s.Labels, s.Pin, s.Failed = 1+w.IntN(3), labels[w.IntN(4)], fmt.Sprint("n", w.IntN(80)), w.IntN(10) == 0
			}
			w.settle()
			for _, n := range w.nodes {
				w.checkConstraints(n)
			}
		}
	})
}

func (w *world) checkConstraints(n Node) {
	runs, counted, waits := 0, 0, false
	for _, s := range w.shards {
		fits := Matches(n.Labels, s.Labels)
		if s.Owner() == n.Name {
			runs++
			require.True(w, fits, "labels")
		}
		if s.Node == n.Name {
			counted++
		}
		waits = waits || fits && s.Owner() == ""
		if fits && !n.Drained && n.Cap == 0 {
			require.True(w, s.Pin != n.Name || s.Owner() == n.Name, "pin")
			require.True(w, slices.ContainsFunc(w.nodes, func(o Node) bool { return o.Name == s.Owner() && !o.Drained }), "drain")
		}
	}
	require.True(w, n.Cap == 0 || runs <= n.Cap, "cap")
	require.True(w, !waits || n.Drained || n.Cap > 0 && counted == n.Cap, "a shard waits beside a node with room")
}

func TestAShardWithChoicesMakesRoomForOneWithout(t *testing.T) {
	gpu := map[string]string{"gpu": "yes"}
	slots, _ := new(Placer).Place([]Node{{Name: "a", Cap: 1, Labels: gpu}, {Name: "b", Cap: 1}}, []Shard{{Node: "a"}, {Labels: gpu}}, 1)
	require.Equal(t, []Slot{{Node: "b"}, {Node: "a"}}, slots)
}

func TestAFailingShardTriesEveryNodeAndDisturbsNoOther(t *testing.T) {
	forAll(t, func(w *world) {
		w.settle()
		tried := map[string]bool{}
		for range w.nodes {
			w.shards[0].Failed = true
			require.Equal(w, 1, w.settle())
			tried[w.shards[0].Owner()] = true
		}
		require.Len(w, tried, len(w.nodes))
	})
}

func TestKeysAreSpreadEvenlyAndChangeShardsOnlyAsDisjointAllows(t *testing.T) {
	var counts [10]int
	r := rand.New(rand.NewPCG(1, 1))
	for i := range 20_000 {
		key, count, other := fmt.Sprint("customer-", i), 1+r.IntN(20), 1+r.IntN(20)
		counts[Index(key, len(counts))]++
		if now, was := Index(key, count), Index(key, other); now != was && now < Disjoint(count, was, other) {
			t.Fatalf("%s is in shard %d of %d and in %d of %d", key, now, count, was, other)
		}
	}
	for _, n := range counts {
		require.InEpsilon(t, 2000, n, 0.08)
	}
}

func TestTheShardOfAKeyNeverChanges(t *testing.T) {
	require.Equal(t, []int{128, 34390, 938}, []int{Index("customer-42", 256), Index("customer-42", 50_000), Index("", 10_000)})
}
