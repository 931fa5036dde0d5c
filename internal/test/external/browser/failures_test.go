package browser

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/ui"
)

func status(t *testing.T, n *node.Node) node.Status {
	t.Helper()
	s, err := n.Status(t.Context())
	require.NoError(t, err)
	return s
}

func named(nodes []*node.Node, name string) *node.Node {
	return nodes[slices.IndexFunc(nodes, func(n *node.Node) bool { return n.Name() == name })]
}

func TestALeaderKillAndALostQuorumAreSeenLive(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3)
	host, leader, last := nodes[0], nodes[1], nodes[2]
	_, err := host.Mutex("invoice/42").Lock(t.Context())
	require.NoError(t, err)
	b := newTab(t, serve(t, host, ui.Config{Authorize: ui.AllowAll}))
	b.open("overview")
	require.NoError(t, host.Admin().Transfer(t.Context(), leader.Name()))
	b.see(".topology .leader .name", leader.Name())

	require.NoError(t, leader.Close())
	b.see(".topology .node.leader:not([data-node=n1])", "")
	b.see(".topology .failed .name", leader.Name())
	b.see(".stats", "2 of 3")
	b.see(".title", "no failure tolerated")
	b.see(".events", "Node n1 failed")
	b.see("td.wide", "n1 is down")
	b.screenshot("failed")

	require.NoError(t, last.Close())
	b.see(".notice", "No quorum")
	b.see(".topology", "no leader")
	b.screenshot("no-quorum")
	b.open("locks")
	b.see("tbody tr:has([data-action]:disabled)", "invoice/42")
	b.see(".notice", "No quorum")
}

func TestRolesAreChangedFromTheOverview(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 4)
	var s node.Status
	eventually(t, func() bool { s = status(t, nodes[0]); return len(s.Voters) == 3 && len(s.Standbys) == 1 })
	spare := s.Standbys[0]
	host := named(nodes, s.Voters[0])
	b := newTab(t, serve(t, host, ui.Config{Authorize: ui.AllowAll}))
	b.open("overview")

	for _, step := range []struct{ action, message, role string }{
		{"raft.promote", "Promoted " + spare, "voter"},
		{"raft.transfer", "Transferred the Raft leadership to " + spare, "leader"},
		{"raft.demote", "Demoted " + spare, "standby"},
	} {
		b.actOnRow(spare, step.action)
		b.confirm("")
		b.succeeded(step.message)
		b.see(".topology ."+step.role+" .name", spare)
	}

	require.NoError(t, named(nodes, spare).Close())
	b.actOnRow(spare, "raft.remove")
	b.confirm("")
	b.succeeded("Removed " + spare)
	eventually(t, func() bool { return !slices.Contains(status(t, host).Standbys, spare) })
}
