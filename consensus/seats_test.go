package consensus

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/voters"
)

// What nodes ask each other about seats: no bytes do harm, and what is read is written
// again as it was.
func FuzzSeats(f *testing.F) {
	hash := [hashBytes]byte{7, 7, 7}
	all := &seating{change: 3, all: []machine.Seat{{ID: 7, Name: "a", Zone: "z", Durable: true, Voter: true, Since: 1}, {ID: 9, Name: "b"}}}
	f.Add(appendSeated(nil, seatHeld, all))
	f.Add(appendSeatRequest(hash, 42))
	f.Add(appendOrder(hash, voters.StandBy, "n1"))
	f.Add([]byte{seatUnknown})
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		if id, err := readSeatRequest(hash, b); err == nil {
			require.Equal(t, b, appendSeatRequest(hash, id))
		}
		if w, err := readOrder(hash, b); err == nil {
			require.Equal(t, b, appendOrder(hash, w.order, w.name))
		}
		knows, s, err := readSeated(b)
		if err != nil {
			return
		}
		again, same, err := readSeated(appendSeated(nil, knows, s))
		require.NoError(t, err)
		require.Equal(t, knows, again)
		require.Equal(t, s, same)
	})
}
