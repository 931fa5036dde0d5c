package session

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/machine"
)

// Events and answers to renewals take different ways, so they come in any order.
func TestARevocationThatComesBeforeItsHoldStandsWhateverComesAfterIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := newFake().keeper(t, "a", ttl).Default(t.Context())
		require.NoError(t, err)
		seq := s.Sequence()
		s.Await(seq, machine.SpaceLock, "m")
		s.event(machine.Event{Kind: machine.EventRevoked, Seq: seq, N: 1, Body: []byte("why")})
		s.heed([]machine.Note{{What: machine.NoteEnding, Seq: seq}})
		s.event(machine.Event{Kind: machine.EventRevoked, Seq: seq}) // that it will be wanted soon
		h := &holder{}
		s.Hold(seq, h)
		require.Equal(t, Revocation{Ending: true, Reason: "why"}, h.wanted)
	})
}
