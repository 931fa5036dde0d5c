// Package revival decides when a cluster without disks has lost its majority for certain, and which
// node continues it as the only voter. It has no clock and does no I/O.
//
// Silence proves nothing. A process is known to have ended only if it has said farewell, or if another
// process answers at its address. The votes may also have moved to nodes that those in reach have never
// heard of, so the seeds must list every node that can vote, and each seed must answer.
//
// A list of all running nodes replaces the evidence about each process: if everything on it answers, no
// other side of a partition exists. It comes from the platform (Report.Complete) or from an operator
// (Report.Confirmed).
package revival

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// ListDelay is how old the platform's list of nodes may be. Kubernetes' DNS caches for up to 30 s.
const ListDelay = 35 * time.Second

// Process is one start of a node, under one Raft ID.
type Process struct {
	ID   uint64 `msgpack:"i"`
	Name string `msgpack:"n"`
	Addr string `msgpack:"a"`           // advertised; "" if unknown
	Left bool   `msgpack:"l,omitempty"` // it has said farewell
}

// Source says how a node knows the voters. A higher one is more reliable.
type Source uint8

// The sources.
const (
	FromGenesis Source = iota
	FromPeer
	FromReplica
)

// Report is what one node knows.
type Report struct {
	Self     Process `msgpack:"p"`
	NonVoter bool    `msgpack:"n,omitempty"` // then only Self counts
	Veto     string  `msgpack:"x,omitempty"` // continues a sentence that begins with the node's name

	Seeds []string  `msgpack:"s"`
	Known []Process `msgpack:"k"` // those that could vote at or since its last contact with a leader

	// Complete says that Seeds has every node that ran at some time after this one last had a leader.
	Complete bool `msgpack:"l,omitempty"`
	// Confirmed has the addresses of all nodes that can vote, according to an operator.
	Confirmed []string `msgpack:"f,omitempty"`

	Source  Source     `msgpack:"o"`
	Members []Process  `msgpack:"m"` // voters and standbys
	Voters  [][]uint64 `msgpack:"v"` // one set, or two during a joint change

	Index   uint64 `msgpack:"i"` // applied by its replica
	Term    uint64 `msgpack:"t"` // the highest that it has heard of
	Version int    `msgpack:"c"` // of the cluster
}

// ErrQuorum reports that the voters that answered are enough to elect a leader.
var ErrQuorum = errors.New("a majority of the voters is running")

// ErrUncertain reports that only the evidence is missing, which an operator can supply.
var ErrUncertain = errors.New("this may be a partition")

// Decide returns the node with the newest state, or says why the loss of the majority is not certain.
func Decide(reports []Report) (heir string, err error) {
	answers, running := map[string]bool{}, map[uint64]bool{}
	for _, r := range reports {
		answers[r.Self.Addr], running[r.Self.ID] = true, true
	}
	reports = slices.DeleteFunc(slices.Clone(reports), func(r Report) bool { return r.NonVoter })
	if len(reports) == 0 {
		return "", errors.New("no node can vote")
	}
	best := slices.MaxFunc(reports, func(a, b Report) int { return cmp.Compare(a.Source, b.Source) }).Source
	seeds, complete := map[string]bool{}, true
	var suspects []Process
	for _, r := range reports {
		if r.Veto != "" {
			return "", fmt.Errorf("%s %s", r.Self.Name, r.Veto)
		}
		for _, seed := range r.Seeds {
			seeds[seed] = true
		}
		suspects, complete = append(suspects, r.Known...), complete && r.Complete
		if r.Source == best {
			if hasQuorum(r.Voters, running) {
				return "", ErrQuorum
			}
			suspects = append(suspects, r.Members...)
		}
	}
	if complete {
		suspects = nil
	}
	confirms := func(r Report) bool {
		return len(r.Confirmed) > 0 && !slices.ContainsFunc(r.Confirmed, func(addr string) bool { return !answers[addr] })
	}
	if doubt := cmp.Or(checkSuspects(suspects, running, answers), checkSeeds(seeds, answers, reports)); doubt != nil && !slices.ContainsFunc(reports, confirms) {
		return "", fmt.Errorf("%w: %w", ErrUncertain, doubt)
	}
	return slices.MaxFunc(reports, func(a, b Report) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(b.Self.Name, a.Self.Name))
	}).Self.Name, nil
}

func checkSuspects(suspects []Process, running map[uint64]bool, answers map[string]bool) error {
	accounted := map[uint64]bool{}
	for _, p := range suspects {
		accounted[p.ID] = accounted[p.ID] || running[p.ID] || p.Left || answers[p.Addr]
	}
	if i := slices.IndexFunc(suspects, func(p Process) bool { return !accounted[p.ID] }); i >= 0 {
		return fmt.Errorf("%s may still be running, since no other process answers at its address", suspects[i].Name)
	}
	return nil
}

func checkSeeds(seeds, answers map[string]bool, reports []Report) error {
	for _, seed := range slices.Sorted(maps.Keys(seeds)) {
		if !answers[seed] {
			return fmt.Errorf("no node that answers advertises %s, which Join lists", seed)
		}
	}
	if i := slices.IndexFunc(reports, func(r Report) bool { return !seeds[r.Self.Addr] }); i >= 0 {
		return fmt.Errorf("%s can vote and is not listed in Join, so there may be more such nodes", reports[i].Self.Name)
	}
	return nil
}

func hasQuorum(sets [][]uint64, running map[uint64]bool) bool {
	for _, voters := range sets {
		up := 0
		for _, id := range voters {
			if running[id] {
				up++
			}
		}
		if up <= len(voters)/2 {
			return false
		}
	}
	return true
}
