package wal

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
)

func usedLog(t *testing.T) (*vfs.Mem, content) {
	disk := vfs.NewMem()
	l := created(t, options(disk))
	for i := uint64(2); i < 8; i++ {
		require.NoError(t, l.Append(hard(2, 7, i), entries(i, i, 2, 3<<10), true))
	}
	c := contentOf(t, l)
	require.NoError(t, l.Close())
	return disk, c
}

func startUnused(o Options) error {
	l, err := OpenUnused(o)
	if errors.Is(err, ErrNotFound) {
		l, err = Create(o, voters)
	}
	if err != nil {
		return err
	}
	return l.Close()
}

func TestARetiredLogSurvivesAPowerLossAtAnyStepOfItsReplacement(t *testing.T) {
	for at, done := uint64(1), false; !done; at++ {
		for seed := range uint64(4) {
			disk, want := usedLog(t)
			o := options(disk)
			requireKept := func() {
				logs, err := Retired(o)
				require.NoError(t, err)
				require.Len(t, logs, 1)
				l := opened(t, logs[0])
				require.Equal(t, want, contentOf(t, l))
				require.NoError(t, l.Close())
			}
			o.RaftID++
			disk.HaltAt(disk.Count() + at)
			done = startUnused(o) == nil
			disk.Tear(rand.New(rand.NewPCG(seed, at)))
			if seed%2 == 0 {
				requireKept()
			}
			require.NoError(t, startUnused(o))
			o.RaftID++ // it is removed again before it has caught up
			require.NoError(t, startUnused(o))
			requireKept()

			require.NoError(t, DropRetired(o, false))
			left, err := HasRetired(o)
			require.NoError(t, err)
			require.False(t, left)
			require.NoError(t, opened(t, o).Close())
		}
	}
}

func TestAnUnusedIDErasesNoLogThatItCannotAccountFor(t *testing.T) {
	disk, want := usedLog(t)
	o := options(disk)
	other := o
	other.Cluster[0]++
	require.ErrorIs(t, startUnused(other), ErrForeign)
	require.ErrorIs(t, DropRetired(other, false), ErrForeign)

	snapshot := o.path(snapshotName(firstIndex))
	require.NoError(t, disk.Rename(snapshot, snapshot+".late"))
	require.ErrorAs(t, startUnused(o), new(*CorruptError))
	require.NoError(t, disk.Rename(snapshot+".late", snapshot))
	require.Equal(t, want, contentOf(t, opened(t, o)))
}

func TestAPartlyDeletedLogDoesNotBlockAnUnusedID(t *testing.T) {
	for _, id := range []uint64{7, 8} {
		o := options(vfs.NewMem())
		require.NoError(t, created(t, o).Close())
		require.NoError(t, o.FS.Remove(o.path(snapshotName(firstIndex))))
		o.RaftID = id
		require.NoError(t, startUnused(o))
	}
}
