package voter

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnAnswerToAnOldRoundOfReadsConfirmsNothing(t *testing.T) {
	v := &Voter{confirmed: make(chan confirmed, 2)}
	r := rounds{least: time.Minute}
	r.begin()
	r.begin()
	v.confirm(confirmed{round: 1, index: 10})
	v.confirm(confirmed{round: 2, index: 20})
	index, ok := v.awaitRound(t.Context(), &r, time.NewTimer(time.Hour))
	require.True(t, ok)
	require.Equal(t, uint64(20), index)
}

// A read round of the process before, which still waits at the leader, has another name
// than any of this one: the leader would answer a namesake with the index of then.
func TestAReadRoundIsNeverNamedAsOneOfAnEarlierStart(t *testing.T) {
	seen := map[string]bool{}
	for boot := uint64(1); boot < 100; boot++ {
		for round := uint64(1); round < 20; round++ {
			id := string(roundID(proposerOf(7, boot), round))
			require.False(t, seen[id], "boot %d, round %d", boot, round)
			seen[id] = true
			_, own := roundOf([]byte(id), proposerOf(7, boot+1))
			require.False(t, own)
		}
	}
}

// FuzzRound: the number of a read round comes back, and only to the one who gave it.
func FuzzRound(f *testing.F) {
	f.Add(roundID(3, 9), uint64(3))
	f.Add([]byte("short"), uint64(0))
	f.Fuzz(func(t *testing.T, id []byte, raftID uint64) {
		round, ok := roundOf(id, raftID)
		require.Equal(t, ok, len(id) == 16 && string(roundID(raftID, round)) == string(id))
	})
}
