package nodetest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// FaultKind is a kind of fault that a [Schedule] can contain.
type FaultKind string

// The kinds of faults.
const (
	FaultKillLeader FaultKind = "kill the leader" // Crash of the Raft leader, then Restart
	FaultPartition  FaultKind = "partition"       // up to half of the nodes are cut off from the rest
	FaultDelay      FaultKind = "delay"           // one node's links get 10 to 500 ms of delay, and jitter
	FaultPause      FaultKind = "pause"           // see [Cluster.Pause]
)

var faultKinds = []FaultKind{FaultKillLeader, FaultPartition, FaultDelay, FaultPause}

const (
	defaultFaults    = 8
	defaultMaxLength = 20 * time.Second
	defaultMaxGap    = 3 * time.Second
)

// Schedule describes a random series of faults. The zero value is usable.
type Schedule struct {
	Seed   uint64      // the same seed gives the same faults
	Faults int         // how many; default 8
	Kinds  []FaultKind // those to choose from; default all
	// MaxLength is the longest that a fault lasts. Keep it above the TTLs that the service uses,
	// or no lease will expire. The default is 20 s.
	MaxLength time.Duration
	// MaxGap is the longest time without a fault before each one. The default is 3 s.
	MaxGap time.Duration
}

// Fault is one step of a [Schedule].
type Fault struct {
	Kind   FaultKind
	After  time.Duration // from the end of the previous fault
	Length time.Duration
	Nodes  []int         // those affected; nil for FaultKillLeader, which hits the leader of the moment
	Delay  time.Duration // of a FaultDelay
}

// String describes the fault in one line.
func (f Fault) String() string {
	text := string(f.Kind)
	for _, i := range f.Nodes {
		text += fmt.Sprintf(" n%d", i)
	}
	if f.Kind == FaultDelay {
		text += fmt.Sprintf(" by %v", f.Delay.Round(time.Millisecond))
	}
	return fmt.Sprintf("%s for %v", text, f.Length.Round(time.Millisecond))
}

// Plan returns the faults of the schedule for a cluster of the given size. Each kind occurs once
// before any is repeated.
func (s Schedule) Plan(nodes int) ([]Fault, error) {
	if nodes < 1 {
		return nil, fmt.Errorf("schedule: a cluster of %d nodes: use 1 or more", nodes)
	}
	if s.Faults < 0 {
		return nil, fmt.Errorf("schedule: Faults is %d: it must not be negative", s.Faults)
	}
	s.MaxLength, s.MaxGap = cmp.Or(s.MaxLength, defaultMaxLength), cmp.Or(s.MaxGap, defaultMaxGap)
	if min(s.MaxLength, s.MaxGap) < time.Millisecond { // also a number without a unit
		return nil, fmt.Errorf("schedule: MaxLength is %v and MaxGap is %v: each must be at least 1ms", s.MaxLength, s.MaxGap)
	}
	kinds := slices.Clone(s.Kinds)
	if len(kinds) == 0 {
		kinds = slices.Clone(faultKinds)
	}
	for _, k := range kinds {
		if !slices.Contains(faultKinds, k) {
			return nil, fmt.Errorf("schedule: unknown fault kind %q: use one of %q", k, faultKinds)
		}
	}
	rng := rand.New(rand.NewPCG(s.Seed, 0))
	upTo := func(limit time.Duration) time.Duration { return 1 + time.Duration(rng.Int64N(int64(limit))) }
	faults := make([]Fault, cmp.Or(s.Faults, defaultFaults))
	for i := range faults {
		if i%len(kinds) == 0 {
			rng.Shuffle(len(kinds), func(a, b int) { kinds[a], kinds[b] = kinds[b], kinds[a] })
		}
		f := Fault{Kind: kinds[i%len(kinds)], After: upTo(s.MaxGap), Length: upTo(s.MaxLength)}
		switch f.Kind {
		case FaultPartition:
			f.Nodes = rng.Perm(nodes)[:1+rng.IntN(max(nodes/2, 1))]
			slices.Sort(f.Nodes)
		case FaultDelay:
			f.Nodes, f.Delay = []int{rng.IntN(nodes)}, 10*time.Millisecond+upTo(490*time.Millisecond)
		case FaultPause:
			f.Nodes = []int{rng.IntN(nodes)}
		}
		faults[i] = f
	}
	return faults, nil
}
