package voters

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// lateView is the view of leader 1, which is late, with two prompt voters.
func lateView() *View {
	v := &View{Self: 1, Commit: 10, Delay: 100 * time.Millisecond}
	for id := uint64(1); id <= 3; id++ {
		name := fmt.Sprint("n", id)
		v.Seats = append(v.Seats, Seat{ID: id, Name: name, Durable: true, Voter: true, Match: 10, Active: true, ReportsDelay: id != 1})
		v.Nodes = append(v.Nodes, Node{ID: id, Name: name, Durable: true, Alive: true, Spoken: true})
	}
	return v
}

// handovers returns when the pilot tries to hand over. If that succeeds, the node is late and leads again at once.
func handovers(v *View, span time.Duration, succeeds bool) (at []time.Duration) {
	set := Settings{Voters: 3, ReplaceAfter: 24 * time.Hour, TransferTimeout: time.Second, Restraint: new(Restraint)}
	p := New(set)
	for ; v.Now < span; v.Now += time.Second {
		if p.Next(v).Kind != Transfer {
			continue
		}
		at = append(at, v.Now)
		if succeeds {
			p = New(set)
		}
	}
	return at
}

func TestOnlyAPromptVoterThatStaysRelievesALateLeader(t *testing.T) {
	for why, spoil := range map[string]func(*View, int){
		"is as late":              func(v *View, i int) { v.Seats[i].Delay = 60 * time.Millisecond },
		"is an older build":       func(v *View, i int) { v.Seats[i].ReportsDelay = false },
		"does not answer":         func(v *View, i int) { v.Seats[i].Active = false },
		"lacks much of the log":   func(v *View, i int) { v.Commit, v.Seats[0].Match = 5000, 5000; v.Seats[i].Match = 1 },
		"follows a prompt leader": func(v *View, _ int) { v.Delay = lateLeader - 1 },
	} {
		v := lateView()
		spoil(v, 1)
		spoil(v, 2)
		require.Empty(t, handovers(v, time.Minute, true), "each voter %s", why)
	}
}

func TestALoadThatFollowsTheLeadershipMovesItEverMoreRarely(t *testing.T) {
	const first = lateFor
	want := []time.Duration{first, first + time.Minute, first + 3*time.Minute, first + 7*time.Minute}
	require.Equal(t, want, handovers(lateView(), 10*time.Minute, true))
}

func TestAHandoverThatFailsIsRepeatedEverMoreRarely(t *testing.T) {
	const first = lateFor
	want := []time.Duration{first, first + 5*time.Second, first + 15*time.Second, first + 35*time.Second}
	require.Equal(t, want, handovers(lateView(), time.Minute, false))
}
