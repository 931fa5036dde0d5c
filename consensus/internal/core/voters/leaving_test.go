package voters

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Random members of a healthy cluster leave at once, and each stops as soon as it is told to.
func TestLeavingNodesStopAndVotesEndAtMembersThatStay(t *testing.T) {
	for seed := range uint64(200) {
		rnd := rand.New(rand.NewPCG(seed, 16))
		set := Settings{Voters: []int{1, 3, 5}[rnd.IntN(3)], Standbys: rnd.IntN(3), ReplaceAfter: 30 * time.Second}
		v := View{Self: 1, Commit: 10, Now: time.Second}
		for i := range set.Voters + rnd.IntN(7) {
			n := Node{ID: uint64(i + 1), Name: fmt.Sprint("n", i), Zone: fmt.Sprint(rnd.IntN(3)), Durable: true, Alive: true, Spoken: i < set.Voters}
			if n.NonVoter = !n.Spoken && rnd.IntN(5) == 0; n.Spoken {
				v.Seats = append(v.Seats, Seat{ID: n.ID, Name: n.Name, Zone: n.Zone, Durable: true, Voter: true, Active: true, Match: 10})
			}
			v.Nodes = append(v.Nodes, n)
		}
		pilot := New(set)
		for range 20 {
			v.Now += time.Second
			carryOut(&v, pilot.Next(&v))
		}
		var staying, permanent []uint64
		for i := range v.Nodes {
			n := &v.Nodes[i]
			n.Leaving = rnd.IntN(3) > 0
			n.Drained, n.Permanent = n.Leaving, n.Leaving && rnd.IntN(3) < int(seed%4)
			if n.Permanent {
				permanent = append(permanent, n.ID)
			} else if !n.Leaving && !n.NonVoter {
				staying = append(staying, n.ID)
			}
		}
		for end := v.Now + 10*time.Second; slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.Leaving }); v.Now += 100 * time.Millisecond {
			require.Less(t, v.Now, end, "seed %d: a node never stops: %+v", seed, v)
			step := pilot.Next(&v)
			if step.Kind == Promote || step.Kind == Swap {
				require.Subset(t, staying, step.In, "seed %d", seed)
			}
			if carryOut(&v, step); step.Kind == Transfer {
				pilot = New(set)
			}
			if step.Kind == Wait {
				stopDismissed(pilot, &v)
			}
		}
		kept := 0
		for _, s := range v.voters() {
			kept += side(slices.Contains(staying, s.ID))
			require.True(t, !slices.Contains(permanent, s.ID) || len(v.voters()) == 1 && len(staying) == 0, "seed %d: %+v", seed, v)
		}
		require.GreaterOrEqual(t, kept, min(len(staying), set.Voters), "seed %d: %+v", seed, v)
	}
}

// stopDismissed takes the leaving nodes that may stop out of the view, and elects another leader.
func stopDismissed(p *Pilot, v *View) {
	for _, n := range slices.Clone(v.Nodes) {
		if !n.Leaving || slices.Contains([]Verdict{HandingOver, Finishing}, p.Depart(v, n.ID)) {
			continue
		}
		v.Nodes = slices.DeleteFunc(v.Nodes, func(o Node) bool { return o.ID == n.ID })
		for i := range v.Seats {
			v.Seats[i].Active = v.Seats[i].Active && v.Seats[i].ID != n.ID
		}
		if up := v.where(func(s *Seat) bool { return s.Voter && s.Active }); n.ID == v.Self && len(up) > 0 {
			v.Self = up[0].ID
		}
	}
}

func TestTargetIsTheLargestSettingOfTheNewestMajority(t *testing.T) {
	for want, cases := range map[int][][]int{ // oldest first
		0: {nil},
		3: {{3}, {3, 3, 1}, {5, 3, 3}, {5, 5, 3, 3, 3}},
		5: {{3, 3, 3, 5}, {5, 5, 5, 3, 3}, {5, 3}},
	} {
		for _, values := range cases {
			var settings []Setting
			for i, n := range values {
				settings = append(settings, Setting{Voters: n, Boot: uint64(i)})
			}
			require.Equal(t, want, Target(settings), "%v", values)
		}
	}
	require.Equal(t, 5, Target([]Setting{{3, 1}, {3, 1}, {5, 1}}), "nodes that started together all count")
}

func TestAPauseDuringALeaveDoesNotLeaveASingleVoter(t *testing.T) {
	for name, c := range map[string]struct {
		then   func(*View)
		voters int
	}{
		"it was paused":            {func(v *View) { v.Seats[2].Active = true }, 2},
		"gossip reports it failed": {func(v *View) { v.Nodes[2].Alive = false }, 1},
		"its replica has stopped":  {func(v *View) { v.Nodes[2].Sick = true }, 1},
		"time runs out":            {func(v *View) { v.Nodes[1].Urgent = true }, 1},
	} {
		v := View{Self: 1, Commit: 10}
		for i, name := range []string{"leader", "leaving", "silent"} {
			v.Nodes = append(v.Nodes, Node{ID: uint64(i + 1), Name: name, Alive: true, Spoken: true, Leaving: i == 1})
			v.Seats = append(v.Seats, Seat{ID: uint64(i + 1), Name: name, Voter: true, Active: i != 2, Match: 10})
		}
		pilot := New(Settings{Voters: 3, Standbys: 2, ReplaceAfter: 30 * time.Second})
		for second := range 16 {
			if v.Now += time.Second; second == 8 {
				c.then(&v)
			}
			carryOut(&v, pilot.Next(&v))
		}
		require.Len(t, v.voters(), c.voters, name)
	}
}
