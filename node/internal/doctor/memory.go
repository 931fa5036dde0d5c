package doctor

import (
	"maps"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/version"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/sizing"
)

// memoryUsage returns the size of the state, and memory_bytes or 0 if that is unset.
func (e *examination) memoryUsage() (state, limit int64) {
	for _, l := range e.State.Limits {
		if l.Name == node.LimitMemoryBytes {
			state, limit = l.Used, l.Max
		}
	}
	if limit == sizing.Unset {
		limit = 0
	}
	return state, limit
}

// replicaViews returns the views of the voters and standbys.
func (e *examination) replicaViews() []*nodeView {
	replicas := slices.Concat(e.Raft.Voters, e.Raft.Standbys)
	return slices.DeleteFunc(slices.Clone(e.views), func(v *nodeView) bool { return !slices.Contains(replicas, v.name) })
}

// checkMemorySetting reports each value of Config.MemoryBytes that is not in force.
func (e *examination) checkMemorySetting() {
	_, limit := e.memoryUsage()
	nodes := map[int64][]string{}
	for _, v := range e.replicaViews() {
		if v.MemoryBytes != 0 && v.MemoryBytes != limit {
			nodes[v.MemoryBytes] = append(nodes[v.MemoryBytes], v.name)
		}
	}
	inForce := "not set"
	if limit != 0 {
		inForce = sizing.Format(limit)
	}
	for _, want := range slices.Sorted(maps.Keys(nodes)) {
		action := "Run '" + sizing.SetCommand(want) + "' if all voters and standbys have the memory for it, or change CLATTER_MEMORY_BYTES."
		if e.Raft.ClusterVersion == version.First {
			action = "Cluster version 1 has no such limit. A voter sets it once the upgrade is finalized."
		}
		e.report(Warning, "memory_setting", action, "The cluster's memory_bytes is %s, but the configuration of %s has %s.",
			inForce, strings.Join(nodes[want], ", "), sizing.Format(want))
	}
}
