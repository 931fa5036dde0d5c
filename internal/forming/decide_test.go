package forming

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// lostMajority has the survivor c, and new processes at the addresses of the voters a and b.
func lostMajority() []Report {
	old := []Process{{ID: 1, Name: "a", Addr: "A"}, {ID: 2, Name: "b", Addr: "B"}, {ID: 3, Name: "c", Addr: "C"}}
	return []Report{
		{Self: Process{ID: 4, Name: "a", Addr: "A"}},
		{Self: Process{ID: 5, Name: "b", Addr: "B"}},
		{Self: old[2], Seeds: []string{"A", "B", "C"}, Source: FromReplica, Members: old, Voters: [][]uint64{{1, 2, 3}}, Index: 7},
	}
}

func TestTheNewestSurvivorContinues(t *testing.T) {
	for name, change := range map[string]func([]Report){
		"replaced": func([]Report) {},
		"left":     func(r []Report) { r[2].Members[0].Addr, r[1].Known = "", []Process{{ID: 1, Left: true}} },
		"not listed": func(r []Report) {
			r[2].Members[0].Addr, r[0].Complete, r[1].Complete, r[2].Complete = "D", true, true, true
		},
		"confirmed":                  func(r []Report) { r[2].Members[0].Addr, r[0].Confirmed = "D", []string{"A", "B", "C"} },
		"a voter that is not listed": func(r []Report) { r[2].Seeds = []string{"B", "C"} },
		"a joint change":             func(r []Report) { r[2].Voters = append(r[2].Voters, []uint64{3}) },
		"a replica with old voters": func(r []Report) {
			r[0].Source, r[0].Index, r[0].Voters = FromReplica, 6, [][]uint64{{4, 2, 3}}
		},
		"a client's say": func(r []Report) { r[0].NonVoter, r[0].Index, r[0].Veto = true, 9, "objects" },
	} {
		reports := lostMajority()
		change(reports)
		start, err := Decide(Evidence{Nodes: reports})
		require.NoError(t, err, name)
		require.Equal(t, "c", start.Heir, name)
	}
}

func TestAnyDoubtPreventsARevival(t *testing.T) {
	for why, change := range map[string]func([]Report){
		"a may still be running":    func(r []Report) { r[0].Self.Addr, r[2].Seeds[0] = "D", "D" }, // only its name is taken
		"d may still be running":    func(r []Report) { r[1].Known = []Process{{ID: 9, Name: "d", Addr: "D"}} },
		"b may still be running":    func(r []Report) { r[2].Members[1].Addr, r[2].Complete = "D", true },                // only one says so
		"advertises E":              func(r []Report) { r[0].Seeds, r[0].Confirmed = []string{"E"}, []string{"A", "E"} }, // cut off since
		"advertises D":              func(r []Report) { r[0].Seeds = []string{"D"} },
		"majority of the voters is": func(r []Report) { r[0].Self.ID = 1 },
		"b has a leader":            func(r []Report) { r[1].Veto = "has a leader" },
	} {
		reports := lostMajority()
		change(reports)
		_, err := Decide(Evidence{Nodes: reports})
		require.ErrorContains(t, err, why)
	}
}

// A node can join a group, get a lease and lose its leader again between two censuses.
func TestTheWaitCountsFromTheLastLeaderOfAnyNode(t *testing.T) {
	e := Evidence{Nodes: lostMajority(), Lease: 11 * time.Second, Waited: time.Minute}
	e.Nodes[0].Leaderless = time.Second
	_, err := Decide(e)
	var wait *Wait
	require.ErrorAs(t, err, &wait)
	require.Equal(t, 10*time.Second, wait.Left)

	e.Nodes[0].Leaderless = e.Lease
	_, err = Decide(e)
	require.NoError(t, err)
}

func TestAnEmptyListIsNotComplete(t *testing.T) {
	cutOff := lostMajority()[2:]
	cutOff[0].Seeds, cutOff[0].Complete = nil, true
	_, err := Decide(Evidence{Nodes: cutOff})
	require.ErrorIs(t, err, ErrUncertain)
}
