package voter

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/core/voters"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
)

// What nodes ask each other about seats: no bytes do harm, and what is read is written
// again as it was.
func FuzzSeats(f *testing.F) {
	hash := [protocol.HashSize]byte{7, 7, 7}
	all := &Members{change: 3, All: []command.Seat{{ID: 7, Name: "a", Zone: "z", Durable: true, Voter: true, Since: 1}, {ID: 9, Name: "b"}}}
	f.Add(appendSeated(nil, MemberPresent, all))
	f.Add(AppendIDRequest(hash, 42))
	f.Add(AppendChangeRequest(hash, voters.StandBy, "n1"))
	f.Add([]byte{MemberUnknown})
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		if id, err := ReadIDRequest(hash, b); err == nil {
			require.Equal(t, b, AppendIDRequest(hash, id))
		}
		if w, err := readOrder(hash, b); err == nil {
			require.Equal(t, b, AppendChangeRequest(hash, w.order, w.name))
		}
		knows, s, err := ReadMembers(b)
		if err != nil {
			return
		}
		again, same, err := ReadMembers(appendSeated(nil, knows, s))
		require.NoError(t, err)
		require.Equal(t, knows, again)
		require.Equal(t, s, same)
	})
}
