package sizing

// The rule. GOMEMLIMIT is a percentage of memory_bytes plus a base, and the container's limit is a
// percentage of GOMEMLIMIT plus a base.
const (
	heapPercent      = 150
	noDirPercent     = 200 // in addition, for the log and a copy of the state
	heapBase         = 128 * mib
	containerPercent = 125
	containerBase    = 64 * mib
)

// LargeState is the size below which the lack of any limit is not worth a mention.
const LargeState = 64 * mib

// Process is the memory of a replica's process. A limit is 0 if there is none or it is unknown.
type Process struct {
	Container int64 `json:"container_bytes,omitempty"`
	GoLimit   int64 `json:"gomemlimit_bytes,omitempty"`
	NoDir     bool  `json:"no_dir,omitempty"`
}

// Available returns the lower of the two limits, or 0 if neither is known.
func (p Process) Available() int64 { return lowerLimit(p.Container, p.GoLimit) }

func lowerLimit(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

func (p Process) percent() int64 {
	if p.NoDir {
		return heapPercent + noDirPercent
	}
	return heapPercent
}

// containerHeap returns the highest GOMEMLIMIT that the container allows, or 0 without one.
func (p Process) containerHeap() int64 {
	if p.Container == 0 {
		return 0
	}
	return max((p.Container-containerBase)*100/containerPercent, 1)
}

func (p Process) heap() int64 { return lowerLimit(p.containerHeap(), p.GoLimit) }

// Capacity returns the highest memory_bytes that fits, which may be below Minimum.
func (p Process) Capacity() int64 { return max(p.heap()-heapBase, 0) * 100 / p.percent() }

// Sizes are values that belong together.
type Sizes struct{ MemoryBytes, GoLimit, Container int64 }

// Fit returns the highest values for the present memory, or zeros if it is unknown or too small for Minimum.
func (p Process) Fit() Sizes {
	p.GoLimit = roundDown(p.heap())
	if p.GoLimit == 0 || p.Capacity() < Minimum {
		return Sizes{}
	}
	return Sizes{roundDown(p.Capacity()), p.GoLimit, p.Container}
}

// Need returns the lowest values for a memory_bytes of limit.
func (p Process) Need(limit int64) Sizes {
	heap := roundUp((limit*p.percent()+99)/100 + heapBase)
	return Sizes{limit, heap, roundUp(heap*containerPercent/100 + containerBase)}
}

func roundDown(n int64) int64 { return n / mib * mib }
func roundUp(n int64) int64   { return roundDown(n + mib - 1) }

// warnAbove returns the size from which a state needs a limit. It leaves time to set the value of
// Fit before that would refuse tasks.
func (p Process) warnAbove() int64 { return min(p.Available()/4, max(p.Capacity(), Minimum)/3*2) }

// Exceeded reports whether a state is too large for the known memory, whatever its limit.
func (p Process) Exceeded(state int64) bool {
	return p.Available() != 0 && state > max(p.Capacity(), p.warnAbove())
}

// Problem is what is wrong with the sizes of a replica.
type Problem int

// The problems, in rising order of urgency.
const (
	None          Problem = iota
	NothingKnown          // the state is large, and neither it nor the process has a limit
	NoGoLimit             // memory_bytes is set and GOMEMLIMIT is not, but no container is known to be too small for that
	LooseGoLimit          // GOMEMLIMIT is unset or so high that garbage can fill the container
	LimitTooHigh          // memory_bytes does not fit
	Unlimited             // the state has no limit, and has grown large for the memory
	StateTooLarge         // the state does not fit even now
)

// AtRisk reports whether the process can exceed a limit that it is known to have.
func (p Problem) AtRisk() bool { return p >= LooseGoLimit }

// Check returns the most urgent problem for the size of a state and its limit, which is 0 if unset.
func (p Process) Check(state, limit int64) Problem {
	known := p.Available() != 0
	switch {
	case p.Exceeded(state):
		return StateTooLarge
	case limit == 0 && known && state > p.warnAbove():
		return Unlimited
	case limit == 0 && !known && state >= LargeState:
		return NothingKnown
	case limit == 0:
		return None
	case known && limit > p.Capacity():
		return LimitTooHigh
	// Garbage doubles the heap unless GOMEMLIMIT restrains it.
	case p.Container != 0 && lowerLimit(p.GoLimit, 2*p.Need(limit).GoLimit) > p.containerHeap():
		return LooseGoLimit
	case p.GoLimit == 0:
		return NoGoLimit
	}
	return None
}
