package wal

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/test/kit/hostile"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

var every = flag.Int("wal.every", testsize.Pick(8, 1), "at which bytes of a log the damage is tried; 1 is at each, which takes half a minute")

// longScript leaves all that a log's directory can hold: an installed snapshot or one of
// our own, segments that ended, one of a size of its own, recycled ones in use and spare.
func longScript(own bool) (steps []step) {
	steps = installScript()
	add := func(s step) { steps = append(steps, s) }
	put := func(h *raftpb.HardState, first, last, term uint64, size int) {
		add(func(l *Log) error { return l.Append(h, entries(first, last, term, size), true) })
	}
	put(hard(6, 8, 48), 49, 53, 6, 500)
	add(func(l *Log) error { return l.Append(hard(7, 9, 50), nil, true) })
	add(func(l *Log) error {
		e := entry(52, 7, "a change of the configuration")
		e.Type = raftpb.EntryConfChangeV2.Enum()
		return l.Append(hard(7, 9, 51), []*raftpb.Entry{e}, true)
	})
	put(nil, 53, 53, 7, 3000)
	put(hard(7, 9, 53), 54, 57, 7, 400)
	if own {
		add(func(l *Log) error {
			return l.SaveSnapshot(51, voters, func(w io.Writer) error {
				_, err := io.WriteString(w, strings.Repeat("state after 51. ", 20))
				return err
			})
		})
		add(func(l *Log) error { return l.Compact(51) })
	}
	put(nil, 58, 60, 7, 700)
	put(hard(8, 7, 58), 61, 61, 8, 90)
	return steps
}

// left is what a script leaves on a disk whose power then goes, and what it
// acknowledged before that.
func left(t *testing.T, steps []step) (Options, files, content) {
	t.Helper()
	mem := vfs.NewMem()
	var last content
	_, err := playSteps(receiving(mem), steps, func(l *Log) { last = contentOf(t, l) })
	require.NoError(t, err)
	mem.Crash()
	return receiving(mem), filesOf(t, receiving(mem)), last
}

// requireAllOrDamage wants everything that was acknowledged, or an error that names the
// file and a place in it.
func requireAllOrDamage(t *testing.T, o Options, want content, name string, size int) (refused bool) {
	t.Helper()
	l, err := Open(o)
	if err == nil {
		require.Equal(t, want, contentOf(t, l))
		require.NoError(t, l.Close())
		return false
	}
	var corrupt *CorruptError
	require.ErrorAs(t, err, &corrupt)
	require.Equal(t, name, filepath.Base(corrupt.File))
	require.GreaterOrEqual(t, corrupt.Offset, int64(0))
	require.LessOrEqual(t, corrupt.Offset, int64(size))
	require.NotEmpty(t, corrupt.Reason)
	return true
}

func TestEachByteOfEachFileIsServedAsItWasOrReported(t *testing.T) {
	testsize.Large(t)
	for _, own := range []bool{false, true} {
		o, all, want := left(t, longScript(own))
		spares, points, refused := 0, 0, 0
		try := func(name string, at int, b []byte) {
			points++
			defer func() {
				if r := recover(); r != nil {
					require.Fail(t, "panic", "%s at %d: %v", name, at, r)
				}
			}()
			if requireAllOrDamage(t, all.on(t, o, name, b), want, name, len(all[name])) {
				refused++
			}
		}
		start := time.Now()
		for name, b := range all {
			if strings.HasSuffix(name, spareSuffix) {
				spares++
			}
			for at := (len(b) - 1) % *every; at < len(b); at += *every { // the last byte is always one
				was := b[at]
				for _, is := range []byte{was ^ 1<<(at%8), 0, 0xff} {
					if is != was {
						b[at] = is
						try(name, at, b)
						b[at] = was
					}
				}
				try(name, at, b[:at])
			}
		}
		t.Logf("own snapshot %v: %d files, %d points, %d refused, %v", own, len(all), points, refused, time.Since(start))
		require.Equal(t, own, spares > 0, "what was recycled waits, or is in use again")
		require.GreaterOrEqual(t, len(all), 6)
		require.Greater(t, refused, 30_000 / *every)
		require.False(t, requireAllOrDamage(t, all.on(t, o, "", nil), want, "", 0))
	}
}

// A log from which a file was taken away is not a shorter log. What compaction would
// take, the snapshot holds.
func TestEachFileThatIsRemovedIsMissed(t *testing.T) {
	testsize.Large(t)
	for kind, steps := range map[string][]step{"script": script(), "install": installScript(), "long": longScript(true)} {
		t.Run(kind, func(t *testing.T) {
			mem, states := vfs.NewMem(), []content(nil)
			_, err := playSteps(receiving(mem), steps, func(l *Log) { states = append(states, contentOf(t, l)) })
			require.NoError(t, err)
			newest := 0
			for at := uint64(1); at <= mem.Count()+1; at++ {
				disk := vfs.NewMem()
				disk.HaltAt(at)
				reached, _ := playSteps(receiving(disk), steps, func(*Log) {})
				disk.Crash()
				if _, err := disk.List("data/raft"); err != nil {
					continue
				}
				all := filesOf(t, receiving(disk))
				for name := range all {
					without := files{}
					for n, b := range all {
						if n != name {
							without[n] = b
						}
					}
					l, err := Open(without.on(t, receiving(disk), "", nil))
					msg := fmt.Sprintf("power lost at %d, without %s", at, name)
					if err == nil {
						requireOneOf(t, contentOf(t, l), states, reached, msg)
						continue
					}
					var corrupt *CorruptError
					if errors.As(err, &corrupt) {
						require.NotEmpty(t, corrupt.File, msg)
						newest++
						continue
					}
					require.ErrorIs(t, err, ErrNotFound, msg)
				}
			}
			require.Greater(t, newest, 20)
		})
	}
}

func TestTheNewestSegmentIsMissedByItsName(t *testing.T) {
	o, all, _ := left(t, longScript(true))
	var last string
	for name := range all {
		if strings.HasSuffix(name, segmentSuffix) {
			last = max(last, name)
		}
	}
	delete(all, last)
	_, err := Open(all.on(t, o, "", nil))
	requireDamage(t, err, last)
}

// recycled is a log whose last segment was another one before.
func recycled(t *testing.T) (*vfs.Mem, *Log, string) {
	t.Helper()
	mem := vfs.NewMem()
	l := created(t, scripted(mem))
	for i := uint64(2); i < 9; i++ {
		require.NoError(t, l.Append(hard(2, 7, i-1), entries(i, i, 2, 600), true))
	}
	require.NoError(t, l.SaveSnapshot(7, voters, nothing))
	require.NoError(t, l.Compact(7))
	require.NotEmpty(t, l.spares)
	segs := l.segs[len(l.segs)-1].seq
	for i := uint64(9); l.segs[len(l.segs)-1].seq == segs; i++ {
		require.NoError(t, l.Append(nil, entries(i, i, 2, 300), true))
	}
	require.Less(t, len(l.spares), maxSpares)
	return mem, l, filepath.Base(l.segs[len(l.segs)-1].path)
}

// Protocol 36: with stale bytes where a frame is to come, nobody could tell a sector that
// never reached the disk from a damaged one, and one flipped bit would cut an
// acknowledged frame.
func TestARecycledSegmentIsZeroSoThatATornFrameIsToldFromADamagedOne(t *testing.T) {
	testsize.Medium(t)
	mem, l, name := recycled(t)
	before, old := contentOf(t, l), filesOf(t, scripted(mem))
	last, err := l.LastIndex()
	require.NoError(t, err)
	end := l.segs[len(l.segs)-1].end
	require.True(t, allZero(old[name][end:]), "stale bytes behind the last frame")
	require.NoError(t, l.Append(nil, entries(last+1, last+1, 2, 1100), true))
	require.Equal(t, name, filepath.Base(l.segs[len(l.segs)-1].path))
	after, b := contentOf(t, l), filesOf(t, scripted(mem))[name]
	for at := int(end) / vfs.SectorBytes * vfs.SectorBytes; at < len(b); at += vfs.SectorBytes {
		sector := b[at : at+vfs.SectorBytes]
		if bytes.Equal(sector, old[name][at:at+vfs.SectorBytes]) {
			continue
		}
		torn := slices.Clone(b)
		copy(torn[at:], old[name][at:at+vfs.SectorBytes])
		o := old.on(t, scripted(mem), name, torn)
		if at < int(end) { // it keeps a frame before, so it is the only one that is not all zero
			torn = slices.Clone(old[name])
			o = old.on(t, scripted(mem), name, torn)
		}
		require.Equal(t, before, contentOf(t, opened(t, o)), "the sector at %d did not reach the disk", at)
	}
	for at := int(end); at < len(bytes.TrimRight(b, "\x00")); at++ {
		b[at] ^= 1 << (at % 8)
		_, err := Open(old.on(t, scripted(mem), name, b))
		requireDamage(t, err, name)
		b[at] ^= 1 << (at % 8)
	}
	require.Equal(t, after, contentOf(t, opened(t, old.on(t, scripted(mem), name, b))))
}

// A file costs no more memory than a head that verifies says, however long it is.
func TestAFileOfAnySizeCostsNoMemoryBeforeItsHeadIsVerified(t *testing.T) {
	o, all, _ := smallLog(t, "x")
	for _, name := range []string{segmentName(1), segmentName(2), segmentName(3), snapshotName(3)} {
		o := all.on(t, o, "", nil)
		f, err := o.FS.Open(o.path(name))
		if err != nil {
			f, err = o.FS.Create(o.path(name))
		}
		require.NoError(t, err)
		require.NoError(t, f.Truncate(1<<46))
		require.NoError(t, f.Close())
		hostile.Bounded(t, 1<<10, func() { _, err = Open(o) })
		requireDamage(t, err, name)
	}
}
