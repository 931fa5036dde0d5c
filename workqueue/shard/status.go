package shard

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/command"
)

// State says what a shard is doing.
type State string

// The states. A node reports at most 256 shards as Failing or Stuck; its metrics count all.
const (
	Running  State = "running"
	Starting State = "starting" // it is assigned, and its node does not have the lock yet
	Moving   State = "moving"   // its owner has yet to hand it over
	Waiting  State = "waiting"  // no node can take it
	Failing  State = "failing"  // its function has failed recently, or a full cluster refuses its lock
	Stuck    State = "stuck"    // its function was told to stop, and has not returned
)

// Info describes a shard.
type Info struct {
	Name     string            `json:"name"`
	State    State             `json:"state"`
	Owner    string            `json:"owner,omitempty"`    // the node that has its lock
	Assigned string            `json:"assigned,omitempty"` // the node that should have it
	Pin      string            `json:"pin,omitempty"`
	Token    lock.Token        `json:"token,string,omitempty"`
	Since    time.Time         `json:"since,omitzero"` // when the owner got it
	Weight   int               `json:"weight"`
	Labels   map[string]string `json:"labels,omitempty"`
	Reporter string            `json:"reporter,omitempty"` // the node on which it is Failing or Stuck
	Error    string            `json:"error,omitempty"`    // the start of its last error, while it is Failing
}

// NodeInfo describes a node that runs a group, or is drained.
type NodeInfo struct {
	Name       string `json:"name"`
	State      string `json:"state"`  // "active", "drained", "leaving", or "excluded" by Config.Labels
	Shards     int    `json:"shards"` // that it owns
	Weight     int    `json:"weight"` // 0 if it does not run the group
	MaxPerNode int    `json:"max_per_node,omitempty"`
	Addr       string `json:"addr,omitempty"`
}

// Status describes a group.
type Status struct {
	Name   string        `json:"name"`
	Named  bool          `json:"named"`
	Count  int           `json:"count"` // of shards, named or numbered
	States map[State]int `json:"states"`
	Nodes  []NodeInfo    `json:"nodes"`
	Shards []Info        `json:"shards,omitempty"` // in order, followed by removed ones that are still owned
}

// Groups returns the names of the cluster's groups, in order.
func Groups(ctx context.Context, h Host) ([]string, error) {
	if err := checkHost(h); err != nil {
		return nil, fmt.Errorf("list shard groups: %w", err)
	}
	var names []string
	for e, err := range h.KV(Prefix).Children(ctx, "") {
		if err != nil {
			return nil, fmt.Errorf("list shard groups: %w", err)
		}
		if name, err := url.PathUnescape(strings.TrimSuffix(e.Key, "/")); err == nil && url.PathEscape(name)+"/" == e.Key {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// Status reads the plan and the shards' locks from the cluster. The error is [ErrNotFound] if the
// group does not exist.
func (g *Group) Status(ctx context.Context) (Status, error) {
	s, err := g.read(ctx, stateDir)
	if err != nil {
		return Status{}, g.wrap("read", err)
	}
	holders, err := g.holders(ctx)
	if err != nil {
		return Status{}, g.wrap("read", err)
	}
	names := s.names()
	status := Status{Name: g.name, Named: s.count == 0, Count: len(names), States: map[State]int{}, Nodes: s.nodeInfos(holders)}
	reporters := map[string]string{}
	for node, m := range s.members {
		for shard, t := range m.Troubles {
			if t.State == Stuck || (reporters[shard] == "" && s.assignee(shard) == node) {
				reporters[shard] = node
			}
		}
	}
	removed := slices.DeleteFunc(slices.Sorted(maps.Keys(holders)), s.has)
	for _, name := range slices.Concat(names, removed) {
		info := s.info(name, holders[name], reporters[name])
		status.Shards = append(status.Shards, info)
		status.States[info.State]++
	}
	return status, nil
}

func (s *state) info(name string, holder command.Owner, reporter string) Info {
	d := s.definition(name)
	info := Info{Name: name, Pin: s.pins[name], Weight: max(d.Weight, 1), Labels: d.Labels, Reporter: reporter}
	if node := s.assignee(name); s.members[node] != nil {
		info.Assigned = node
	}
	if holder.Node != "" {
		_, offset, _ := parseLabel(holder.Label)
		info.Owner, info.Token, info.Since = holder.Node, lock.Token(holder.Token)+offset, time.Unix(0, holder.Since)
	}
	switch {
	case reporter != "":
		t := s.members[reporter].Troubles[name]
		info.State, info.Error = t.State, t.Error
	case info.Owner == "" && info.Assigned == "":
		info.State = Waiting
	case info.Owner == "":
		info.State = Starting
	case info.Owner != info.Assigned:
		info.State = Moving
	default:
		info.State = Running
	}
	return info
}

func (s *state) nodeInfos(holders map[string]command.Owner) []NodeInfo {
	owned := map[string]int{}
	for _, h := range holders {
		owned[h.Node]++
	}
	members := map[string]*member{}
	for name := range s.drained {
		members[name] = &member{}
	}
	maps.Copy(members, s.members)
	infos := []NodeInfo{}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		m := members[name]
		info := NodeInfo{Name: name, State: "active", Shards: owned[name], Weight: m.Weight, MaxPerNode: m.Cap, Addr: m.Addr}
		switch {
		case s.drained[name]:
			info.State = "drained"
		case m.Leaving:
			info.State = "leaving"
		case m.Excluded:
			info.State = "excluded"
		}
		infos = append(infos, info)
	}
	return infos
}
