package voters

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
)

// An operator who has to fight the pilot has no orders to give.
//
// Seen to fail: with a voter of any zone given up for one that is promoted, and without
// the rest for the evening of zones.
func TestThePilotChangesNoOrderBack(t *testing.T) {
	testsize.Large(t)
	obeyed, seeds := 0, testsize.Pick(30, 300)
	for seed := range uint64(seeds) {
		rnd := rand.New(rand.NewPCG(seed, 3))
		set := Settings{Voters: []int{1, 3, 5}[rnd.IntN(3)], Standbys: 1 + rnd.IntN(2), ReplaceAfter: 30 * time.Second}
		v := View{Self: 1, Commit: 10, Now: time.Second}
		for id := uint64(1); id <= uint64(set.Voters+set.Standbys); id++ {
			name, zone := fmt.Sprint("n", id), fmt.Sprint("z", rnd.IntN(3))
			v.Nodes = append(v.Nodes, Node{ID: id, Name: name, Zone: zone, Durable: true, Alive: true, Spoken: true})
			v.Seats = append(v.Seats, Seat{ID: id, Name: name, Zone: zone, Durable: true, Voter: id <= uint64(set.Voters), Active: true, Match: 10})
		}
		pilot := New(set)
		voters := func(d time.Duration) string {
			for until := v.Now + d; v.Now < until; v.Now += 2 * time.Second {
				carryOut(&v, pilot.Next(&v))
			}
			return fmt.Sprint(v.voters())
		}
		voters(time.Hour) // the zones are even
		order, name := Vote, fmt.Sprint("n", 1+rnd.IntN(len(v.Seats)))
		if rnd.IntN(2) == 0 {
			order = StandBy
		}
		was := voters(0)
		for range 5 {
			v.Now += 2 * time.Second
			carryOut(&v, pilot.Obey(&v, order, name))
		}
		now := voters(0)
		if now != was {
			obeyed++
		}
		require.Equal(t, now, voters(9*time.Minute), "seed %d: %d %s", seed, order, name)
		if order == Vote { // whoever is put in fits as well as who has gone
			require.Equal(t, now, voters(time.Hour), "seed %d: %s", seed, name)
		}
	}
	require.Greater(t, obeyed, seeds/6)
}
