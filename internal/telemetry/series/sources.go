package series

import (
	"cmp"
	"slices"
	"sync"
)

// maxSeries is the most series that a node reports of one metric, apart from alarming ones.
const maxSeries = 1000

// Add reports the value of one series.
type Add func(id ID, value float64, labels ...string)

// Source reports its current values. It must not wait for the network.
type Source func(Add)

// Node identifies a node. It is its *session.Keeper, which kv.KeeperOf returns and which this package
// may not import.
type Node interface{ Closed() <-chan struct{} }

var attached struct {
	mu      sync.Mutex
	sources map[*Source]Node
	collect func(Node) []Sample // set by Attach, so that other programs do not link it
}

// Attach adds a source to a node's metrics until detach is called.
func Attach(node Node, source Source) (detach func()) {
	attached.mu.Lock()
	defer attached.mu.Unlock()
	if attached.sources == nil {
		attached.sources, attached.collect = map[*Source]Node{}, collect
	}
	attached.sources[&source] = node
	return func() {
		attached.mu.Lock()
		defer attached.mu.Unlock()
		delete(attached.sources, &source)
	}
}

func collect(node Node) []Sample {
	var sources []Source
	attached.mu.Lock()
	for source, owner := range attached.sources {
		if owner == node {
			sources = append(sources, *source)
		}
	}
	attached.mu.Unlock()

	var all []Sample
	for _, source := range sources {
		source(func(id ID, value float64, labels ...string) { all = append(all, Sample{id, labels, value}) })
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
