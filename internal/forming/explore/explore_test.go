package explore

import (
	"flag"
	"maps"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

var deep = flag.Bool("explore.deep", false, "explore three faults instead of two, and five nodes")

func explore(t *testing.T, setups map[string]setup) {
	testsize.Large(t)
	if *deep {
		t.Parallel()
	} else {
		defer debug.SetGCPercent(debug.SetGCPercent(1000)) // the heap is small, and most of it is garbage
	}
	for _, name := range slices.Sorted(maps.Keys(setups)) {
		s := setups[name]
		s.faults = 2
		if *deep && s.nodes < 4 {
			s.faults++
		}
		passed := t.Run(name, func(t *testing.T) {
			if *deep {
				t.Parallel()
			}
			states, trace := search(&s)
			t.Logf("%s: %d states with %d nodes and %d faults", t.Name(), states, s.nodes, s.faults)
			if trace != "" {
				t.Fatal(trace)
			}
		})
		if !passed {
			return
		}
	}
}

func TestNodesWithoutAStoreKeepThePromises(t *testing.T) {
	explore(t, map[string]setup{
		"a fixed list":      {nodes: 3, running: 3, expect: 3, join: 0b111, session: true},
		"a platform's list": {nodes: 3, running: 3, expect: 3},
		"a first start":     {nodes: 3, expect: 2, join: 0b111},
		"a silent minority": {nodes: 3, running: 1, expect: 2, join: 0b111, longTTL: true},
		"unlisted members":  {nodes: 4, running: 4, expect: 3, join: 0b1110},
	})
}

func TestACompleteListKeepsThePromises(t *testing.T) {
	explore(t, map[string]setup{
		"three voters": {nodes: 3, running: 3, expect: 3, complete: true},
		"one voter":    {nodes: 3, running: 1, expect: 2, complete: true},
	})
}

func TestAStoreKeepsThePromises(t *testing.T) {
	explore(t, map[string]setup{
		"a long lease":      {nodes: 3, running: 3, expect: 3, store: true, session: true},
		"a reset":           {nodes: 3, running: 3, expect: 3, store: true, reset: true},
		"blue and green":    {nodes: 2, running: 1, expect: 1, join: 0b10, store: true, session: true},
		"unlisted voters":   {nodes: 3, running: 1, expect: 1, join: 0b110, store: true},
		"a silent minority": {nodes: 3, running: 1, expect: 2, join: 0b111, store: true, longTTL: true},
	})
}

func TestAStoreWithoutBackupsKeepsThePromises(t *testing.T) {
	explore(t, map[string]setup{
		"an old cluster":  {nodes: 2, running: 1, expect: 1, join: 0b10, store: true, noBackup: true},
		"a young cluster": {nodes: 2, running: 1, expect: 1, join: 0b10, store: true, noBackup: true, young: true},
	})
}

func TestStrictClustersNeverOverlap(t *testing.T) {
	explore(t, map[string]setup{
		"a reset":        {nodes: 3, running: 3, expect: 3, store: true, strict: true, reset: true},
		"blue and green": {nodes: 2, running: 1, expect: 1, join: 0b10, store: true, strict: true},
		"no backups":     {nodes: 2, running: 1, expect: 1, join: 0b10, store: true, strict: true, noBackup: true},
	})
}

func TestDirectoriesKeepThePromises(t *testing.T) {
	explore(t, map[string]setup{
		"a fixed list":      {nodes: 3, running: 1, expect: 2, join: 0b111, durable: true},
		"a platform's list": {nodes: 4, running: 3, expect: 3, durable: true},
	})
}

func TestFiveNodesKeepThePromises(t *testing.T) {
	if !*deep {
		t.Skip("needs -explore.deep")
	}
	explore(t, map[string]setup{
		"five voters":      {nodes: 5, running: 5, expect: 5, join: 0b11111, session: true},
		"unlisted members": {nodes: 5, running: 5, expect: 3, join: 0b11100},
		"a first start":    {nodes: 5, expect: 3},
		"a complete list":  {nodes: 5, running: 5, expect: 3, complete: true},
		"a store":          {nodes: 5, running: 5, expect: 3, store: true, reset: true},
		"blue and green":   {nodes: 5, running: 2, expect: 2, join: 0b11100, store: true},
		"a strict store":   {nodes: 5, running: 5, expect: 3, join: 0b11100, store: true, strict: true, reset: true},
		"directories":      {nodes: 5, running: 3, expect: 3, durable: true},
	})
}
