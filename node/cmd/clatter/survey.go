package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/operator"
	"github.com/clatter-go/clatter/transport"
)

// maxAsked is how many nodes are asked at a time.
const maxAsked = 32

// nodeView is what one node says about itself.
type nodeView struct {
	Raft node.Status `json:"raft"`
	operator.Details
	operator.Network

	name     string
	received time.Time
	err      error // why there is no answer
}

// unsupported reports that the node answers, but runs a build without the status call.
func (v *nodeView) unsupported() bool {
	remote, ok := errors.AsType[*transport.RemoteError](v.err)
	return ok && remote.Code == transport.NotFound
}

// denied returns the node's refusal if this command lacks the permission to ask it, or nil.
func (v *nodeView) denied() *consensus.DeniedError { return access.Remote(v.err) }

// askAll asks nodes for their views, and returns the channel on which exactly one for each arrives.
func (a *app) askAll(ctx context.Context, names []string, request string) <-chan *nodeView {
	views, turns := make(chan *nodeView, len(names)), make(chan struct{}, maxAsked)
	for _, name := range names {
		go func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			ctx, cancel := a.boundedBy(ctx, briefWait)
			defer cancel()
			v := &nodeView{name: name}
			answer, err := a.wire.Call(ctx, name, operator.MethodStatus, []byte(request))
			if v.received, v.err = time.Now(), err; err == nil {
				v.err = json.Unmarshal(answer, v)
			}
			views <- v
		}()
	}
	return views
}

// raftStatus returns the best view of the voters: the leader's, else that of the most current
// voter, else that of another member, else that of this node. It needs no quorum.
func (a *app) raftStatus(ctx context.Context, n *node.Node) (node.Status, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var voters, others []string
	for _, p := range a.members.Peers() {
		switch {
		case p.State == membership.StateFailed:
		case p.Note.Voter || p.Note.Leader:
			voters = append(voters, p.Name)
		case p.Note.Cluster != 0 && len(others) < maxAsked:
			others = append(others, p.Name)
		}
	}
	if len(voters) == 0 {
		voters = others // they remember who voted, while this node knows only the initial voters
	}
	var best *nodeView
	oldBuild := false
	views := a.askAll(ctx, voters, "")
	for range voters {
		v := <-views
		if v.err == nil && v.Raft.Leader == v.name {
			return v.Raft, nil
		}
		oldBuild = oldBuild || v.unsupported()
		if v.err == nil && (best == nil || cmp.Or(cmp.Compare(v.Raft.Applied, best.Raft.Applied), cmp.Compare(v.Raft.Term, best.Raft.Term)) > 0) {
			best = v
		}
	}
	if best != nil {
		return best.Raft, nil
	}
	if oldBuild {
		_ = a.probeQuorum(ctx, n) // makes this node's view current, if that is possible
	}
	status, err := n.Status(ctx)
	delete(status.BuildLevels, n.Name())
	return status, err
}

// probeQuorum waits briefly for a quorum, for commands that go on without one.
func (a *app) probeQuorum(ctx context.Context, n *node.Node) error {
	ctx, cancel := a.boundedBy(ctx, briefWait)
	defer cancel()
	return a.awaitQuorum(ctx, n)
}

// Roles of a member.
const (
	roleLeader  = "leader"
	roleVoter   = "voter"
	roleStandby = "standby"
	roleClient  = "client"
)

// member is a row of "clatter members".
type member struct {
	membership.Member
	Role       string `json:"role"`
	BuildLevel int    `json:"build_level"` // 0 if unknown

	note membership.Note
}

func (m member) votes() bool { return m.Role == roleLeader || m.Role == roleVoter }

func isUp(m membership.Member) bool { return m.State != membership.StateFailed }

// listMembers returns the members by name. Voters and standbys that gossip has forgotten are failed.
func (a *app) listMembers(raft node.Status) []member {
	byName := map[string]member{}
	for _, name := range slices.Concat(raft.Voters, raft.Standbys) {
		byName[name] = member{Member: membership.Member{Name: name, State: membership.StateFailed}}
	}
	for m := range a.members.Members() {
		byName[m.Name] = member{Member: m}
	}
	notes := map[string]membership.Note{}
	for _, p := range a.members.Peers() {
		notes[p.Name] = p.Note
	}
	members := make([]member, 0, len(byName))
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		m := byName[name]
		m.note, m.Role = notes[name], roleClient
		switch {
		case name == raft.Leader:
			m.Role = roleLeader
		case slices.Contains(raft.Voters, name):
			m.Role = roleVoter
		case slices.Contains(raft.Standbys, name):
			m.Role = roleStandby
		}
		m.Voter = m.votes()
		if m.BuildLevel = int(m.note.BuildLevel); m.BuildLevel == 0 && m.note.RaftID != 0 {
			m.BuildLevel = 1 // the first release announces none
		}
		members = append(members, m)
	}
	return members
}

// survey is the cluster at one moment, as far as it can be seen.
type survey struct {
	taken    time.Time
	noQuorum error
	raft     node.Status
	guessed  bool // without a quorum, no replica has said who votes
	members  []member
	state    *node.State // nil if no node could be asked
}

// survey looks at the cluster, with or without a quorum.
func (a *app) survey(ctx context.Context, n *node.Node) (*survey, error) {
	s := &survey{noQuorum: a.probeQuorum(ctx, n)}
	var err error
	if s.raft, err = a.raftStatus(ctx, n); err != nil {
		return nil, err
	}
	if s.noQuorum != nil {
		s.raft.Leader, s.raft.Tolerates, s.guessed = "", 0, s.raft.Applied == 0
	}
	s.members = a.listMembers(s.raft)
	if len(s.raft.Voters) > 0 {
		report, _ := n.Admin().Report(ctx) // an error leaves State nil
		s.state = report.State
	}
	s.taken = time.Now()
	if interrupted(ctx) {
		return nil, context.Cause(ctx)
	}
	return s, nil
}

// names returns the names of the members for which keep is true.
func (s *survey) names(keep func(member) bool) []string {
	names := []string{}
	for _, m := range s.members {
		if keep(m) {
			names = append(names, m.Name)
		}
	}
	return names
}

func (s *survey) votersDown() []string {
	return s.names(func(m member) bool { return m.votes() && !isUp(m.Member) })
}
