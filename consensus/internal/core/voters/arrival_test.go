package voters

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnArrivalWaitsForASecondCopyOfAStateInMemory(t *testing.T) {
	const voter = "commit 100\nvoter 1 a memory\n"
	for name, c := range map[string]struct {
		view           string
		waits, certain bool
	}{
		"no standby":                   {voter, true, false},
		"it has the state":             {voter + "learner 9 new memory", false, false},
		"it is receiving a snapshot":   {voter + "learner 9 new memory empty", true, true},
		"another has the state":        {voter + "learner 2 b memory match=90", false, false},
		"another is receiving the log": {voter + "learner 2 b memory match=89", true, true},
		"another is leaving":           {voter + "learner 2 b memory leaving", true, true},
		"another is silent":            {voter + "learner 2 b memory silent", true, false},
		"only its predecessor":         {voter + "learner 2 new memory", true, true},
		"the voter has a directory":    {"commit 100\nvoter 1 a", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := &script{t: t}
			s.play(c.view)
			a := Arrival{ID: 9, Name: "new", Alive: true, Durable: true, Fresh: true, Voters: 1, KeepsCopies: true, Commit: 90}
			short := s.view.Shortfall(a)
			require.Equal(t, c.waits, short.Why != "", short.Why)
			require.Equal(t, c.certain, short.Certain)

			a.KeepsCopies = false
			require.Empty(t, s.view.Shortfall(a).Why)
			a.KeepsCopies, a.NonVoter = true, true
			require.Empty(t, s.view.Shortfall(a).Why)
		})
	}
}

func TestANodeThatLacksADirectoryWaitsOnlyInAClusterThatBeganWithout(t *testing.T) {
	s := &script{t: t}
	s.play("commit 100\nvoter 1 a\nvoter 2 b\nvoter 3 c silent")
	a := Arrival{ID: 9, Name: "new", Alive: true, Fresh: true, Expects: true, Voters: 3}
	require.Empty(t, s.view.Shortfall(a).Why)
	s.view.BeganDiskless = true
	require.Contains(t, s.view.Shortfall(a).Why, "without a Dir")
	a.Expects = false
	require.Empty(t, s.view.Shortfall(a).Why)
}
