package executor

import "sync/atomic"

// Gauge is a count that submitters raise and workers lower, each in a cache line of their own.
type Gauge struct {
	_    [64]byte
	up   atomic.Int64
	seen atomic.Int64 // an earlier value of down
	_    [64]byte
	down atomic.Int64
	_    [64]byte
}

// Add changes the count.
func (g *Gauge) Add(n int64) {
	if n < 0 {
		g.down.Add(-n)
	} else {
		g.up.Add(n)
	}
}

// Load returns the count. While it changes the result may be too high, and never too low.
func (g *Gauge) Load() int64 {
	down := g.down.Load()
	return g.up.Load() - down
}

// Reserve adds n unless the count would exceed limit. Far from the limit it reads nothing that workers write.
func (g *Gauge) Reserve(n, limit int64) bool {
	// Added first and taken back, since two callers who look first could both be let in.
	up := g.up.Add(n)
	if up-g.seen.Load() <= limit {
		return true
	}
	down := g.down.Load()
	g.seen.Store(down)
	if up-down <= limit {
		return true
	}
	g.up.Add(-n)
	return false
}
