package series

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// maxSeries is the most series that a node reports of one metric, apart from alarming ones.
const maxSeries = 1000

// Add reports the value of one series.
type Add func(id ID, value float64, labels ...string)

// Source reports its current values. It must not wait for the network.
type Source func(Add)

// Sources holds the sources of one node. The zero value is ready to use.
type Sources struct {
	mu  sync.Mutex // guards all
	all map[*Source]bool
}

// Attach adds a source until detach is called.
func (s *Sources) Attach(source Source) (detach func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[*Source]bool{}
	}
	s.all[&source] = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.all, &source)
	}
}

// Collect returns the samples of all sources, sorted by metric and labels.
func (s *Sources) Collect() []Sample {
	s.mu.Lock()
	sources := slices.Collect(maps.Keys(s.all))
	s.mu.Unlock()

	var all []Sample
	for _, source := range sources {
		(*source)(func(id ID, value float64, labels ...string) { all = append(all, Sample{id, labels, value}) })
	}
	return merge(all)
}

// alarming reports whether an alert may depend on the sample.
func (s Sample) alarming() bool {
	switch s.ID {
	case ServiceInstances, ServiceRegistered:
		return s.Value == 0 && slices.Contains(s.Labels[1:], "healthy")
	case Shards:
		return s.Value > 0 && !slices.Contains(s.Labels[1:], "running")
	case ShardsWaiting, TwoPhaseInDoubt, TwoPhaseLost, TwoPhaseUnreachable, SiteMirrorRefused:
		return s.Value > 0
	case SiteReachable, SiteMirrorSynced:
		return s.Value == 0
	}
	return s.ID == SiteMirrorAge && s.Value > 30
}

// merge sorts samples and combines those of one series.
func merge(all []Sample) (merged []Sample) {
	compare := func(a, b Sample) int { return cmp.Or(cmp.Compare(a.ID, b.ID), slices.Compare(a.Labels, b.Labels)) }
	slices.SortFunc(all, compare)
	var kept [count]int
	for _, s := range all {
		last := len(merged) - 1
		switch same := last >= 0 && compare(merged[last], s) == 0; {
		case same && Families[s.ID].Shared:
			merged[last].Value = max(merged[last].Value, s.Value)
		case same:
			merged[last].Value += s.Value
		default:
			merged = append(merged, s)
		}
	}
	return slices.DeleteFunc(merged, func(s Sample) bool {
		kept[s.ID]++
		return kept[s.ID] > maxSeries && !s.alarming()
	})
}
