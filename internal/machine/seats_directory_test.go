package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/version"
)

func TestAStandbyWithoutADirectoryBesideDurableVotersNeedsVersion5(t *testing.T) {
	m := New()
	m.seats.byID = map[uint64]command.Seat{1: {ID: 1, Name: "a", Voter: true, Durable: true}}
	change := &command.SeatChange{Steps: []command.SeatStep{{Op: command.SeatLearner, ID: 2}}}
	change.Seats = []command.Seat{{ID: 2, Name: "b"}}
	m.ClusterVersion = version.Fourth
	require.EqualError(t, m.Judge(change), `machine: "b" has no directory and all voters have one`)
	m.ClusterVersion = version.Fifth
	require.NoError(t, m.Judge(change))
}
