package ui

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/membership"
	"github.com/clatter-go/clatter/node"
)

const maxMembers = 1000

// statusView is what every page shows in its header.
type statusView struct {
	Time       time.Time `json:"time"`
	Cluster    string    `json:"cluster"`
	Node       string    `json:"node"`
	Leader     string    `json:"leader"`
	Tolerates  int       `json:"tolerates"`
	Quorum     bool      `json:"quorum"`
	LastQuorum time.Time `json:"last_quorum,omitzero"`
	DiskFull   bool      `json:"disk_full"`
	Err        string    `json:"err,omitempty"`
	Since      time.Time `json:"since"` // when the recording began
	ReadValues bool      `json:"read_values"`
	Operate    bool      `json:"operate"`

	StorageBlocked string `json:"storage_blocked,omitempty"`
}

func (d *dashboard) status(ctx context.Context, r request) (any, error) {
	s, err := d.node.Status(ctx)
	if err != nil {
		return nil, err
	}
	last := d.recorder.latest()
	v := statusView{
		Time: time.Now(), Cluster: last.cluster, Node: d.node.Name(), Leader: s.Leader, Tolerates: s.Tolerates,
		Quorum: s.Leader != "" && last.quorum, LastQuorum: last.lastQuorum, DiskFull: s.DiskFull, Since: last.since,
		ReadValues: r.readValues, Operate: d.authorize(r.http, Operate) == nil, StorageBlocked: s.StorageBlocked,
	}
	if s.Err != nil {
		v.Err = r.redactQuoted(s.Err.Error())
	}
	return v, nil
}

type overviewView struct {
	Raft     node.Status             `json:"raft"`
	Members  list[membership.Member] `json:"members"`
	Locks    int                     `json:"locks"`
	Sessions int                     `json:"sessions"`
	Queues   int                     `json:"queues"`
	Dead     *deadCount              `json:"dead,omitempty"` // nil if unknown
	Limits   []node.LimitUsage       `json:"limits"`
	Points   []clusterPoint          `json:"points"`
	Events   []event                 `json:"events"`
	Doctor   diagnosis               `json:"doctor"`
}

func (d *dashboard) overview(ctx context.Context, r request) (any, error) {
	s, err := d.node.Status(ctx)
	if err != nil {
		return nil, err
	}
	last := d.recorder.latest()
	members, state := slices.Collect(d.node.Members()), last.state
	found := r.visibleDiagnosis(d.recorder.doctor.latest(ctx, symptomsOf(s.Leader, members, last.dead)))
	return overviewView{
		Raft: s, Members: list[membership.Member]{Rows: members[:min(len(members), maxMembers)], Total: len(members)},
		Locks: state.Locks.Used, Sessions: state.Sessions.Total, Queues: state.Queues.Total, Limits: state.Limits,
		Points: d.recorder.charts.clusterPoints(), Events: d.recorder.events.find("", "", 6), Doctor: found,
		Dead: last.dead,
	}, nil
}

func (d *dashboard) transferRaft(ctx context.Context, a arguments) (string, error) {
	return "Transferred the Raft leadership to " + a.Node, d.node.Admin().Transfer(ctx, a.Node)
}

func (d *dashboard) promote(ctx context.Context, a arguments) (string, error) {
	return "Promoted " + a.Node + " to voter", d.node.Admin().Promote(ctx, a.Node)
}

func (d *dashboard) demote(ctx context.Context, a arguments) (string, error) {
	return "Demoted " + a.Node + " to standby", d.node.Admin().Demote(ctx, a.Node)
}

// remove is offered for a node that is down, so it refuses one that has come back.
func (d *dashboard) remove(ctx context.Context, a arguments) (string, error) {
	for m := range d.node.Members() {
		if m.Name == a.Node && m.State == membership.StateAlive {
			return "", fmt.Errorf("node %s is alive again, so it was not removed", display.Quote(a.Node))
		}
	}
	return "Removed " + a.Node + " from Raft", d.node.Admin().Remove(ctx, a.Node)
}
