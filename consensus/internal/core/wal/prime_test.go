package wal

import (
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/vfs"
)

// reserving is a disk that counts the syncs behind a first write to a block, which wait for a journal.
type reserving struct {
	*vfs.Mem
	journaled int
	zeros     error // of a write of zeros
}

type reservingFile struct {
	vfs.File
	disk            *reserving
	written, synced int64 // the last block
}

func (r *reserving) Create(name string) (vfs.File, error) {
	f, err := r.Mem.Create(name)
	return &reservingFile{File: f, disk: r}, err
}

func (f *reservingFile) WriteAt(b []byte, at int64) (int, error) {
	if f.disk.zeros != nil && allZero(b) {
		return 0, f.disk.zeros
	}
	f.written = max(f.written, (at+int64(len(b))-1)/4096)
	return f.File.WriteAt(b, at)
}

func (f *reservingFile) Sync() error {
	if f.written > f.synced {
		f.disk.journaled++
	}
	f.synced = f.written
	return f.File.Sync()
}

func TestFewSyncsMeetABlockThatIsOnlyReserved(t *testing.T) {
	disk := &reserving{Mem: vfs.NewMem()}
	o := scripted(disk)
	o.SegmentBytes = 8 * primeBytes
	l := created(t, o)
	for i := uint64(2); i < 102; i++ {
		require.NoError(t, l.Append(nil, entries(i, i, 5, 8000), true))
	}
	require.LessOrEqual(t, disk.journaled, 4)
	was := contentOf(t, l)
	disk.Tear(rand.New(rand.NewPCG(1, 1)))
	require.Equal(t, was, contentOf(t, opened(t, o)))
}

func TestZerosThatFindNoRoomCostNoAppendAndOtherErrorsPoison(t *testing.T) {
	for cause, want := range map[error]error{syscall.ENOSPC: nil, syscall.EIO: ErrPoisoned} {
		disk := &reserving{Mem: vfs.NewMem()}
		l := created(t, scripted(disk))
		disk.zeros = cause
		require.ErrorIs(t, l.Append(nil, entries(2, 2, 5, 100), true), want)
	}
}
