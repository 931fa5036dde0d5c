package wal

import (
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

// copying is a disk that overwrites nothing in place, as btrfs and ZFS: while it is full, each write to
// a segment that was reserved ends after so many sectors.
type copying struct {
	*vfs.Mem
	full    bool
	sectors int64
}

type copyingFile struct {
	vfs.File
	disk *copying
}

func (c *copying) Create(name string) (vfs.File, error) {
	f, err := c.Mem.Create(name)
	return &copyingFile{f, c}, err
}

func (c *copying) Open(name string) (vfs.File, error) {
	f, err := c.Mem.Open(name)
	return &copyingFile{f, c}, err
}

func (f *copyingFile) WriteAt(b []byte, at int64) (int, error) {
	if !f.disk.full {
		return f.File.WriteAt(b, at)
	}
	end := min(at+int64(len(b))-1, at+f.disk.sectors*vfs.SectorBytes)
	n := max(0, end/vfs.SectorBytes*vfs.SectorBytes-at)
	if _, err := f.File.WriteAt(b[:n], at); err != nil {
		return 0, err
	}
	return int(n), syscall.ENOSPC
}

func TestALogGoesOnOnceThereIsRoomWhereNothingIsOverwrittenInPlace(t *testing.T) {
	testsize.Large(t)
	states, _ := reference(t)
	met := 0
	for sectors := range int64(4) {
		for at := range script() {
			disk := &copying{Mem: vfs.NewMem(), sectors: sectors}
			l := created(t, scripted(disk))
			for i, s := range script() {
				if disk.full = i == at; disk.full && s(l) != nil {
					met++
					require.Equal(t, states[i], contentOf(t, l))
					var full *FullError
					last := states[i].base + uint64(len(states[i].entries))
					require.ErrorAs(t, l.Append(nil, entries(last+1, last+1, 5, 600), true), &full)
					disk.full = false
				}
				require.NoError(t, s(l))
				require.Equal(t, states[i+1], contentOf(t, l))
			}
			disk.Tear(rand.New(rand.NewPCG(uint64(at), 1)))
			require.Equal(t, states[len(states)-1], contentOf(t, opened(t, scripted(disk))))
		}
	}
	require.Greater(t, met, 50)
}

// What a write has left behind the last frame is no damage: neither to the next start, nor behind a
// frame that is shorter, nor in a segment that ends there or makes way for a snapshot.
func TestWhatAFullDiskLeavesOfAFrameIsNoDamage(t *testing.T) {
	offer, body := offered(30, 2, 500)
	for name, next := range map[string]func(l *Log) error{
		"start":    func(*Log) error { return nil },
		"short":    func(l *Log) error { return l.Append(nil, entries(2, 2, 1, 10), true) },
		"segment":  func(l *Log) error { return l.Append(nil, entries(2, 2, 1, 9000), true) },
		"snapshot": func(l *Log) error { return l.Install(offer.Meta, hard(2, 0, 30)) },
	} {
		for seed := range uint64(20) {
			disk := &copying{Mem: vfs.NewMem(), sectors: 4}
			l := created(t, receiving(disk))
			require.NoError(t, receive(l, offer, body))
			disk.full = true
			var full *FullError
			require.ErrorAs(t, l.Append(nil, entries(2, 2, 1, 900+int(seed)*100), true), &full)
			disk.full = false
			require.NoError(t, next(l), name)
			want := contentOf(t, l)
			disk.Tear(rand.New(rand.NewPCG(seed, 1)))
			require.Equal(t, want, contentOf(t, opened(t, receiving(disk))), "%s %d", name, seed)
		}
	}
}

// That another segment follows is noted in the one before. If there is no room for that, the next start
// does it.
func TestASegmentEndsWithoutRoomForTheNote(t *testing.T) {
	mem := vfs.NewMem()
	l := created(t, options(&noted{mem}))
	for i := uint64(2); i < 100; i++ {
		require.NoError(t, l.Append(nil, entries(i, i, 1, 300), true))
	}
	want := contentOf(t, l)
	require.Greater(t, len(l.segs), 2)
	require.False(t, l.segs[0].ended, "vacuous")
	mem.Crash()
	l = opened(t, options(mem))
	require.Equal(t, want, contentOf(t, l))
	require.True(t, l.segs[0].ended)
}

// noted is a disk that has no room for the tail of a segment.
type noted struct{ *vfs.Mem }

type notedFile struct{ vfs.File }

func (n *noted) Create(name string) (vfs.File, error) {
	f, err := n.Mem.Create(name)
	return notedFile{f}, err
}

func (f notedFile) WriteAt(b []byte, at int64) (int, error) {
	if len(b) == segmentTail && string(b[:len(endMagic)]) == endMagic {
		return 0, syscall.ENOSPC
	}
	return f.File.WriteAt(b, at)
}

// cramped is full until a file is removed.
type cramped struct{ *copying }

func (c cramped) Remove(name string) error {
	c.full = false
	return c.Mem.Remove(name)
}

func TestAStartFreesUnfinishedFilesBeforeItWrites(t *testing.T) {
	for name, goes := range map[string]bool{snapshotTmp: true, snapshotName(firstIndex + 1): true, snapshotName(firstIndex - 1): false} {
		disk := cramped{&copying{Mem: vfs.NewMem()}}
		o := options(disk)
		require.NoError(t, created(t, o).Close())
		f, err := disk.Create(o.path(name))
		require.NoError(t, err)
		require.NoError(t, f.Close())
		disk.full = true
		_, err = Open(o)
		require.Equal(t, goes, err == nil, "%s: %v", name, err)
	}
}
