package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/doctor"
)

func init() { register(statusCommand) }

func statusCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the leader, the quorum and what the cluster holds",
		Long: `Show the leader, the quorum and what the cluster holds.

The health is "degraded" when a voter is down or does not follow the leader, or there are
exactly two. It is also degraded while a voter or standby is back without its log. Such nodes
are listed under "Restarted empty" ("superseded" in JSON).

Without a quorum it shows what the nodes know, and exits with code 3. To wait for
a cluster that is starting, give --timeout.`,
		GroupID: groupInspect,
		Args:    cobra.NoArgs,
		RunE: a.observing(func(ctx context.Context, n *node.Node, _ []string) error {
			s, err := a.doctor(n).Survey(ctx)
			if err != nil {
				return err
			}
			status := summarize(s, a.conn.cluster)
			if err := a.print(status, status.table()); err != nil {
				return err
			}
			return s.NoQuorum
		}),
	}
}

// Values of clusterStatus.Health.
const (
	healthOK       = "healthy"
	healthDegraded = "degraded" // see doctor.Survey.Degraded
	healthNoQuorum = "no quorum"
)

// clusterStatus is the output of "clatter status".
type clusterStatus struct {
	Cluster        string      `json:"cluster"`
	Health         string      `json:"health"`
	Leader         string      `json:"leader"`
	Term           uint64      `json:"term"`
	Voters         []string    `json:"voters"`
	VotersDown     []string    `json:"voters_down"`
	Standbys       []string    `json:"standbys"`
	Superseded     []string    `json:"superseded,omitempty"` // as in node.Status
	Tolerates      int         `json:"tolerates"`
	ClusterVersion int         `json:"cluster_version"`
	MembersAlive   int         `json:"members_alive"`
	MembersFailed  int         `json:"members_failed"`
	State          *node.State `json:"state"`
}

func summarize(s *doctor.Survey, cluster string) *clusterStatus {
	up := len(s.Names(doctor.Member.Up))
	status := &clusterStatus{
		Cluster: cluster, Health: healthOK, Leader: s.Raft.Leader, Term: s.Raft.Term, Tolerates: s.Raft.Tolerates,
		Voters: s.Names(doctor.Member.Votes), VotersDown: s.VotersDown(), Standbys: s.Names(func(m doctor.Member) bool { return m.Role == doctor.RoleStandby }),
		ClusterVersion: s.Raft.ClusterVersion, MembersAlive: up, MembersFailed: len(s.Members) - up, State: s.State,
		Superseded: s.Raft.Superseded,
	}

	// The leader's count still includes a voter that has just stopped.
	if down := len(status.VotersDown); down > 0 {
		spare := (len(status.Voters)-1)/2 - down
		status.Tolerates = min(status.Tolerates, max(0, spare))
	}

	switch {
	case s.NoQuorum != nil:
		status.Health = healthNoQuorum
	case s.Degraded():
		status.Health = healthDegraded
	}
	return status
}

func (s *clusterStatus) healthCell() cell {
	return cell{s.Health, map[string]color{healthOK: green, healthDegraded: yellow, healthNoQuorum: red}[s.Health]}
}

// quorumTable describes the nodes.
func (s *clusterStatus) quorumTable() *table {
	t := newTable()
	t.add("Cluster", s.Cluster)
	t.add("Health", s.healthCell())
	if s.Leader == "" {
		t.add("Leader", "none")
	} else {
		t.add("Leader", fmt.Sprintf("%s (term %d)", s.Leader, s.Term))
	}
	voters := slices.Clone(s.Voters)
	for i, name := range voters {
		if slices.Contains(s.VotersDown, name) {
			voters[i] += " (down)"
		}
	}
	t.add("Voters", voters)
	t.add("Standbys", s.Standbys)
	if len(s.Superseded) > 0 {
		t.add("Restarted empty", s.Superseded)
	}
	t.add("Tolerates", counted(s.Tolerates, "more voter failure"))
	t.add("Members", fmt.Sprintf("%d alive, %d failed", s.MembersAlive, s.MembersFailed))
	return t
}

func (s *clusterStatus) table() *table {
	t := s.quorumTable()
	t.add("Version", unlessZero(s.ClusterVersion))
	if s.State == nil {
		return t
	}

	if s.State.Stale {
		t.add("State", cell{"stale: the figures below may be out of date", yellow})
	}
	t.add("Locks", fmt.Sprintf("%d in use", s.State.Locks.Used))
	t.add("Semaphores", fmt.Sprintf("%d in use", s.State.Semaphores.Used))
	t.add("Elections", fmt.Sprintf("%d in use", s.State.Elections.Used))
	t.add("Sessions", s.State.Sessions.Total)
	t.add("Queues", s.State.Queues.Total)

	var ready, running, dead int
	for _, q := range s.State.Queues.First {
		ready, running, dead = ready+q.Ready, running+q.Running, dead+q.Dead
	}
	tasks := fmt.Sprintf("%d ready, %d running, %d dead", ready, running, dead)
	if listed := len(s.State.Queues.First); listed < s.State.Queues.Total {
		tasks += fmt.Sprintf(" in the %d busiest queues", listed)
	}
	t.add("Tasks", tasks)

	for _, l := range s.State.Limits {
		if l.Name == node.LimitMemoryBytes {
			t.add("Memory", fmt.Sprintf("%s of %s", byteSize(l.Used), byteSize(l.Max)))
		}
	}
	for _, l := range s.State.Limits {
		if l.Full {
			t.add("Limit reached", cell{string(l.Name) + ": calls that need more are refused", red})
		}
	}
	return t
}

// unlessZero formats a number for which 0 means unknown.
func unlessZero(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprint(n)
}
