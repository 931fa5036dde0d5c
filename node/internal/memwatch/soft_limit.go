package memwatch

import (
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"

	"github.com/clatter-go/clatter/node/internal/sizing"
)

// softLimit is shared by all nodes, because Go's soft memory limit is a setting of the process.
var softLimit = sharedLimit{states: map[*Monitor]int64{}}

// sharedLimit sets Go's soft memory limit while a replica's state is large, so that garbage cannot take the process
// beyond its container. It leaves a limit alone that the host has set.
type sharedLimit struct {
	mu     sync.Mutex
	states map[*Monitor]int64 // the large ones, in bytes
	set    int64              // the last value from here, or 0
}

// ofHost returns the limit that the host has set, or 0.
func (s *sharedLimit) ofHost() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := debug.SetMemoryLimit(-1); n < noLimit && n != s.set {
		return n
	}
	return 0
}

// update records the size of m's state, which is 0 if it is small. It returns the limit if it has set one where there
// was none.
func (s *sharedLimit) update(m *Monitor, state int64, p sizing.Process) (began int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if state != 0 && !m.closed {
		s.states[m] = state
	} else if delete(s.states, m); len(s.states) > 0 || s.set == 0 { // another node keeps the limit, or there is none
		return 0
	}

	current := debug.SetMemoryLimit(-1)
	if (current != math.MaxInt64 && current != s.set) || os.Getenv("GOMEMLIMIT") == "off" {
		return 0
	}

	var states int64
	for _, n := range s.states {
		states += n
	}
	if s.set = softLimitFor(p, states, readHeap()); s.set == 0 {
		debug.SetMemoryLimit(math.MaxInt64)
	} else if debug.SetMemoryLimit(s.set) == math.MaxInt64 {
		return s.set
	}
	return 0
}

// heap is what counts against the soft limit and cannot be collected.
type heap struct {
	live     int64 // as of the last collection
	overhead int64 // stacks, the runtime's own data and fragmentation
}

func readHeap() heap {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
	}
	metrics.Read(samples)
	at := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	return heap{live: at(0), overhead: at(1) - at(2) - at(3) - at(4)}
}

const (
	ownBase      = 96 << 20 // the heap that a node takes beside its state
	programBytes = 32 << 20 // what a process takes beyond the memory that Go manages
)

// softLimitFor returns the soft limit for replicas with so many bytes of state, or 0 for none.
//
// A live heap near the limit has Go collect all the time. So there is no limit if the host by itself comes near it,
// and otherwise it stays an eighth above the live heap, as far as the container allows. A second copy of the state is
// not taken for the host's.
func softLimitFor(p sizing.Process, states int64, h heap) int64 {
	fits := p.SoftLimit()
	if others := h.live - states; states == 0 || others > max(fits/4*3, states+ownBase) {
		return 0
	}
	return max(fits, min(h.live+h.live/8+h.overhead, p.Container-programBytes))
}

// restrainGarbage applies the soft limit for a state of this size. Below a quarter of the derived limit, even two
// copies of the state and their garbage fit without one.
func (m *Monitor) restrainGarbage(state int64) {
	p := m.Process()
	if p.SoftLimit() == 0 || p.GoLimit != 0 || state < p.Derived()/4 {
		state = 0
	}
	if limit := softLimit.update(m, state, p); limit != 0 && m.announced.Allow("", remindEvery) {
		m.Log.Info("the state is large, so the node has set Go's soft memory limit; set GOMEMLIMIT to choose another",
			"soft_limit_bytes", limit, "memory", p.String())
	}
}

// Close gives up this node's part in the soft limit.
func (m *Monitor) Close() {
	softLimit.mu.Lock()
	m.closed = true
	softLimit.mu.Unlock()
	softLimit.update(m, 0, sizing.Process{})
}
