package memwatch

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/seam/localstate"
	"github.com/clatter-go/clatter/node/internal/sizing"
)

const mib = 1 << 20

// voters is a cluster as its derivers see it. All sizes are in MiB.
type voters struct {
	*testing.T
	at     localstate.Position
	all    []*Deriver
	writes int
}

func newVoters(t *testing.T, sizes ...int64) *voters {
	v := &voters{T: t, at: localstate.Position{Cluster: 1, Votes: true, Voters: len(sizes)}, all: make([]*Deriver, len(sizes))}
	for i, size := range sizes {
		v.restart(i, size)
	}
	return v
}

func (v *voters) restart(i int, size int64) {
	v.all[i] = &Deriver{
		Log:      slog.New(slog.DiscardHandler),
		Process:  func() sizing.Process { return sizing.Process{GoLimit: size * mib} },
		Position: func() localstate.Position { return v.at },
		Set: func(_ context.Context, limit int64) (bool, error) {
			require.True(v, v.at.MemoryLimit == 0 || v.at.MemoryDerived, "a chosen limit needs no write")
			v.at.MemoryLimit, v.at.MemoryDerived, v.writes = limit, true, v.writes+1
			return true, nil
		},
	}
}

// settle returns the limit for a state, once no voter changes it any more.
func (v *voters) settle(state int64) int64 {
	v.at.StateBytes = state * mib
	var before int
	for range 6 {
		before = v.writes
		for _, d := range v.all {
			d.step(v.Context())
		}
		time.Sleep(raiseAfter)
	}
	require.Equal(v, before, v.writes, "the voters keep changing the limit")
	return v.at.MemoryLimit / mib
}

func TestTheLimitFollowsTheSmallestVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newVoters(t, 800, 200, 400)
		require.Zero(t, v.settle(99), "a small state gets no limit")
		require.EqualValues(t, 200, v.settle(100))

		v.restart(0, 900)
		require.EqualValues(t, 200, v.settle(100))
		v.restart(1, 900)
		require.EqualValues(t, 400, v.settle(100))
		v.all, v.at.Voters = v.all[:1], 1
		require.EqualValues(t, 900, v.settle(100))

		v.at.MemoryLimit, v.at.Era = 200*mib, command.Era{Incarnation: 2} // a backup of smaller machines
		require.EqualValues(t, 900, v.settle(100))
	})
}

func TestTheLimitFollowsALargerStateDownAndNeverUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newVoters(t, 200)
		require.EqualValues(t, 500, v.settle(350))
		v.restart(0, 200)
		require.EqualValues(t, 500, v.settle(380))
		require.EqualValues(t, 500, v.settle(345), "a small step is not worth a write")
		require.EqualValues(t, 400, v.settle(280))
		require.EqualValues(t, 200, v.settle(10))
	})
}

func TestALimitThatWasChosenOrRemovedStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newVoters(t, 200)
		v.settle(100)
		v.at.MemoryLimit, v.at.MemoryDerived = 999*mib, false
		require.EqualValues(t, 999, v.settle(500))
		v.at.MemoryLimit = 0
		require.Zero(t, v.settle(140))
		v.restart(0, 200)
		require.EqualValues(t, 200, v.settle(140))
	})
}

func TestAStandbyDerivesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newVoters(t, 200)
		v.at.Votes = false
		require.Zero(t, v.settle(150))
	})
}

func TestRestartsOfALargeVoterDoNotRaiseTheLimitOfAFullCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newVoters(t, 1000, 200)
		v.settle(100)
		v.restart(0, 1000)
		require.EqualValues(t, 200, v.settle(160))

		v.restart(0, 1000)
		v.restart(1, 200)
		require.EqualValues(t, 200, v.settle(160), "after a restart of all")
	})
}
