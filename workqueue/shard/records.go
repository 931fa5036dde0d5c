package shard

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/workqueue/internal/placement"
)

// Prefix begins the names of all keys and locks of this package. The group's name follows, escaped
// as a URL path segment, and then "/". After that, the name of a lock is that of its shard.
const Prefix = "clatter.shard/"

// The keys of a group. Every node watches those in stateDir, whose values are JSON. Package permit
// knows pinDir and drainDir.
const (
	stateDir      = "state/"
	specKey       = stateDir + "spec"
	shardDir      = stateDir + "shard/"  // + shard: a Definition
	memberDir     = stateDir + "member/" // + node: a member; ephemeral
	planDir       = stateDir + "plan/"   // + number: a list of pageRow
	pinDir        = stateDir + "pin/"    // + shard: a node's name
	drainDir      = stateDir + "drain/"  // + node: true
	checkpointDir = "checkpoint/"        // + shard
)

// format changes when older builds must not take part in a group.
const format = 1

type spec struct {
	Format int `json:"format"`
	Count  int `json:"count"` // 0 for named shards
}

// definition is a stored Definition.
type definition struct {
	Definition
	created kv.Rev
}

// member is a node that is in Run.
type member struct {
	Addr     string             `json:"addr,omitempty"`
	Weight   int                `json:"weight"`
	Cap      int                `json:"cap,omitempty"`
	Labels   map[string]string  `json:"labels,omitempty"`
	Excluded bool               `json:"excluded,omitempty"` // it lacks Config.Labels
	Leaving  bool               `json:"leaving,omitempty"`
	Troubles map[string]trouble `json:"troubles,omitempty"` // by shard
	Overdue  []string           `json:"overdue,omitempty"`  // the shard of each function that has outlived its lock
	Draining bool               `json:"draining,omitempty"` // running requests delay a hand-over, so new ones should wait longer

	joined kv.Rev
}

func (m *member) takesShards() bool { return m != nil && !m.Leaving && !m.Excluded }

// trouble is why a node does not run or release a shard as planned.
type trouble struct {
	State    State  `json:"state"`
	Error    string `json:"error,omitempty"`
	GaveUp   bool   `json:"gave_up,omitempty"`  // another node should try
	Failures int    `json:"failures,omitempty"` // in a row, on any node; at most maxDoublings
	Locked   bool   `json:"locked,omitempty"`   // it is Stuck, and still has its lock

	overdue bool // see member.Overdue
}

// pageCount is the number of keys that the plan is spread over. One key would be too large and be
// rewritten for every move, and a key for each shard would flood the watches.
const pageCount = 64

func pageOf(shard string) int { return int(placement.Hash(shard) % pageCount) }
func pageKey(i int) string    { return planDir + strconv.Itoa(i) }

type page struct {
	rev   kv.Rev
	rows  []pageRow
	slots map[string]*placement.Slot // point into rows
}

func (p *page) slot(shard string) placement.Slot {
	if slot := p.slots[shard]; slot != nil {
		return *slot
	}
	return placement.Slot{}
}

// shardsOf returns the shards that the page gives to a node.
func (p *page) shardsOf(node string) (shards []string) {
	for i := range p.rows {
		if p.rows[i].Owner() == node {
			shards = append(shards, p.rows[i].Shards...)
		}
	}
	return shards
}

type pageRow struct {
	placement.Slot
	Shards []string `json:"shards"`
}

// decodePage takes an unreadable page for an empty one, which the planner then replaces.
func decodePage(e kv.Entry) page {
	var rows []pageRow
	if json.Unmarshal(e.Value, &rows) != nil {
		rows = nil
	}
	size := 0
	for i := range rows {
		size += len(rows[i].Shards)
	}
	p := page{rev: e.Rev, rows: rows, slots: make(map[string]*placement.Slot, size)}
	for i := range rows {
		for _, name := range rows[i].Shards {
			p.slots[name] = &rows[i].Slot
		}
	}
	return p
}

func encodePage(slots map[string]*placement.Slot) []byte {
	rows, index := []pageRow{}, map[placement.Slot]int{}
	for _, name := range slices.Sorted(maps.Keys(slots)) {
		slot := *slots[name]
		i, ok := index[slot]
		if !ok {
			i, index[slot] = len(rows), len(rows)
			rows = append(rows, pageRow{Slot: slot})
		}
		rows[i].Shards = append(rows[i].Shards, name)
	}
	return encode(rows)
}

func encode[T spec | tokenShift | member | Definition | []pageRow | string | bool](record T) []byte {
	data, _ := json.Marshal(record) // it cannot fail for these types
	return data
}
