package wal

import (
	"bytes"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

// compactable is a log of many segments, all but the last of which can go.
func compactable(t *testing.T, mem *vfs.Mem) *Log {
	t.Helper()
	l := created(t, options(mem))
	for i := uint64(2); i <= 300; i++ {
		require.NoError(t, l.Append(nil, entries(i, i, 1, 200), true))
	}
	require.NoError(t, l.SaveSnapshot(300, voters, nothing))
	require.Greater(t, len(l.segs), 5)
	return l
}

// What was not let go lies in front of the log. If that went on and let others go, it would look
// as if files had been taken out of the middle.
func TestAFailedCompactionLeavesNoGap(t *testing.T) {
	for _, kind := range []vfs.OpKind{vfs.OpRename, vfs.OpRemove, vfs.OpSyncDir, vfs.OpWrite, vfs.OpSync} {
		mem := vfs.NewMem()
		l := compactable(t, mem)
		failed := false
		mem.Fault(func(op vfs.Op) error {
			if op.Kind == kind && !failed {
				failed = true
				return errIO
			}
			return nil
		})
		require.ErrorIs(t, l.Compact(100), errIO)
		require.ErrorIs(t, l.Compact(300), ErrPoisoned)
		want := contentOf(t, l)
		require.NoError(t, l.Close())
		got := contentOf(t, opened(t, options(mem)))
		require.Equal(t, want.entries, got.trimmed(want.base).entries, kind)
	}
}

// A file system that never overwrites in place needs room for zeros, too. On a full disk a segment
// is not worth keeping then: that it goes is what makes room.
func TestALogIsShortenedWhereThereIsNoRoomForZeros(t *testing.T) {
	for _, kind := range []vfs.OpKind{vfs.OpWrite, vfs.OpSync} {
		mem := vfs.NewMem()
		l := compactable(t, mem)
		mem.Fault(func(op vfs.Op) error {
			if op.Kind == kind {
				return syscall.ENOSPC
			}
			return nil
		})
		used := mem.Used()
		require.NoError(t, l.Compact(300))
		require.Less(t, mem.Used(), used/3)
		mem.Fault(nil)
		require.NoError(t, l.Append(nil, entries(301, 301, 1, 200), true))
		require.Empty(t, l.spares)
	}
}

// Others fill the disk. What the log has put by for its next segments is its own, also when it is
// opened again.
func TestRetiredSegmentsServeOnAFullDiskAfterAStart(t *testing.T) {
	mem := vfs.NewMem()
	l := compactable(t, mem)
	require.NoError(t, l.Compact(300))
	next := uint64(301)
	grow := func() (segments int) {
		for mem.Room(mem.Used()); ; next++ {
			before := len(l.segs)
			err := l.Append(nil, entries(next, next, 1, 200), true)
			if err != nil {
				require.ErrorIs(t, err, syscall.ENOSPC)
				return segments
			}
			segments += len(l.segs) - before
		}
	}
	for range 3 {
		mem.Crash()
		l = opened(t, options(mem))
		require.Equal(t, maxSpares, grow())
		require.Zero(t, grow())
		before := contentOf(t, l)
		require.NoError(t, l.Close())
		l = opened(t, options(mem))
		require.Equal(t, before, contentOf(t, l), "what they held before is gone")
		mem.Room(1 << 40)
		require.NoError(t, l.SaveSnapshot(next-1, voters, nothing))
		require.NoError(t, l.Compact(next-1))
		require.Len(t, l.spares, maxSpares)
	}
}

func TestPowerLostWhileARetiredSegmentIsUsedAgainLosesNothingAcknowledged(t *testing.T) {
	testsize.Large(t)
	begun := func() (*vfs.Mem, *Log) {
		mem := vfs.NewMem()
		l := compactable(t, mem)
		require.NoError(t, l.Compact(300))
		for _, s := range l.spares { // as if the sync of the zeros had failed
			_, err := s.file.WriteAt(bytes.Repeat([]byte{7}, int(l.opts.SegmentBytes)), 0)
			require.NoError(t, err)
			require.NoError(t, s.file.Sync())
		}
		mem.Crash()
		l = opened(t, options(mem))
		mem.Room(mem.Used())
		return mem, l
	}
	grow := func(l *Log) (last uint64) {
		for last = 300; l.Append(nil, entries(last+1, last+1, 1, 2000), true) == nil; last++ {
		}
		return last
	}
	mem, l := begun()
	start := mem.Count()
	require.Greater(t, grow(l), uint64(306), "vacuous: two more segments")
	for at := start + 1; at <= mem.Count(); at++ {
		for seed := range uint64(4) {
			mem, l := begun()
			mem.HaltAt(at)
			acknowledged := grow(l)
			mem.Tear(rand.New(rand.NewPCG(seed, at)))
			last, err := opened(t, options(mem)).LastIndex()
			require.NoError(t, err)
			require.GreaterOrEqual(t, last, acknowledged, "power lost at %d, seed %d", at, seed)
		}
	}
}
