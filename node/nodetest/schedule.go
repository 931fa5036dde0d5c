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

// The kinds of faults that a [Schedule] has by default.
const (
	FaultKillLeader FaultKind = "kill the leader" // Crash of the Raft leader, then Restart
	FaultPartition  FaultKind = "partition"       // up to half of the nodes are cut off from the rest
	FaultDelay      FaultKind = "delay"           // one node's links get 10 to 500 ms of delay, and jitter
	FaultPause      FaultKind = "pause"           // see [Cluster.Pause]
)

// The kinds of faults that a [Schedule] has only if its Kinds list them.
const (
	// FaultCrash crashes any one node, and then restarts it.
	FaultCrash FaultKind = "crash"
	// FaultCrashAll crashes all nodes at once, and then restarts them. Nodes that may vote need a Dir.
	FaultCrashAll FaultKind = "crash all"
	// FaultLeave calls [node.Node.Leave] on any one node while its service runs, and then restarts
	// it. The test fails if Leave, which gets a minute, returns an error.
	FaultLeave FaultKind = "leave"
	// FaultLoss loses 30% of the packets between one node and the others.
	FaultLoss FaultKind = "packet loss"
	// FaultOneWay loses all that some nodes send to the rest. They still receive from the rest.
	FaultOneWay FaultKind = "one-way cut"
)

// defaultKinds must not change, or every seed would get another schedule.
var defaultKinds = []FaultKind{FaultKillLeader, FaultPartition, FaultDelay, FaultPause}

// AllFaultKinds returns every kind of fault, for [Schedule].Kinds. A later release may add kinds, so
// list them yourself where a seed must keep its schedule.
func AllFaultKinds() []FaultKind {
	return append(slices.Clone(defaultKinds), FaultCrash, FaultCrashAll, FaultLeave, FaultLoss, FaultOneWay)
}

const (
	lossRate = 0.3 // of a FaultLoss

	defaultFaults    = 8
	defaultMaxLength = 20 * time.Second
	defaultMaxGap    = 3 * time.Second
)

// Schedule describes a random series of faults. The zero value is usable.
type Schedule struct {
	Seed   uint64      // the same seed gives the same faults
	Faults int         // how many; default 8, or the number of different Kinds if that is larger
	Kinds  []FaultKind // those to choose from; default FaultKillLeader, FaultPartition, FaultDelay and FaultPause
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
	Nodes  []int         // those affected, or the senders of a FaultOneWay; nil for FaultKillLeader, which hits the leader of the moment
	Delay  time.Duration // of a FaultDelay
}

// String describes the fault's kind, nodes and length in one line.
func (f Fault) String() string {
	text := string(f.Kind)
	if f.Kind == FaultOneWay {
		text += " from"
	}
	for _, i := range f.Nodes {
		text += fmt.Sprintf(" n%d", i)
	}
	if f.Kind == FaultDelay {
		text += fmt.Sprintf(" by %v", f.Delay.Round(time.Millisecond))
	}
	return fmt.Sprintf("%s for %v", text, f.Length.Round(time.Millisecond))
}

// Plan returns the faults of the schedule for a cluster of the given size. Each element of Kinds
// occurs once before any is repeated. Network faults have no effect on a cluster of one node.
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
		kinds = slices.Clone(defaultKinds)
	}
	for _, k := range kinds {
		if !slices.Contains(AllFaultKinds(), k) {
			return nil, fmt.Errorf("schedule: unknown fault kind %q: use one of %q", k, AllFaultKinds())
		}
	}

	rng := rand.New(rand.NewPCG(s.Seed, 0))
	upTo := func(limit time.Duration) time.Duration { return 1 + time.Duration(rng.Int64N(int64(limit))) }
	different := len(slices.Compact(slices.Sorted(slices.Values(kinds))))
	faults := make([]Fault, cmp.Or(s.Faults, max(defaultFaults, different)))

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
		case FaultOneWay:
			f.Nodes = rng.Perm(nodes)[:1+rng.IntN(max(nodes-1, 1))]
			slices.Sort(f.Nodes)
		case FaultCrashAll:
			for n := range nodes {
				f.Nodes = append(f.Nodes, n)
			}
		case FaultPause, FaultCrash, FaultLeave, FaultLoss:
			f.Nodes = []int{rng.IntN(nodes)}
		}
		faults[i] = f
	}
	return faults, nil
}
