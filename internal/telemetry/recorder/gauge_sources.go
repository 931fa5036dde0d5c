package recorder

import "sync"

// gaugeSources is a gauge whose value is the largest that its sources report.
type gaugeSources[T ~int | ~int64] struct {
	all sync.Map // the keys are *func() T
}

func (g *gaugeSources[T]) add(source func() T) (remove func()) {
	g.all.Store(&source, nil)
	return func() { g.all.Delete(&source) }
}

func (g *gaugeSources[T]) largest() (most T) {
	for source := range g.all.Range {
		most = max(most, (*source.(*func() T))())
	}
	return most
}
