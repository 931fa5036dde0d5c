package wal

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
)

// failSyncs fails every sync of a file from the operation with that count on.
func failSyncs(mem *vfs.Mem, from uint64) {
	mem.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync && op.Count >= from {
			return errIO
		}
		return nil
	})
}

// diskError is one failed sync of the script.
type diskError struct {
	at        uint64
	oldKernel bool
}

func diskErrors(t *testing.T) (all []diskError) {
	mem := vfs.NewMem()
	l := created(t, scripted(mem))
	mem.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			all = append(all, diskError{op.Count, false}, diskError{op.Count, true})
		}
		return nil
	})

	for _, s := range script() {
		require.NoError(t, s(l))
	}
	return all
}

// cause returns the disk after the error, working again, and the number of states that the script has reached.
func (e diskError) cause(t *testing.T) (*vfs.Mem, int) {
	mem := vfs.NewMem()
	if e.oldKernel {
		mem.ExposeStaleBlocks()
	}

	failSyncs(mem, e.at)
	reached, _, err := play(scripted(mem))
	require.ErrorIs(t, err, errIO)
	mem.Fault(nil)
	return mem, reached
}

// appendNext adds one entry of that size.
func appendNext(l *Log, size int) error {
	return l.Append(nil, entries(l.index.last+1, l.index.last+1, 9, size), true)
}

func requireSurvivesReboot(t *testing.T, mem *vfs.Mem, l *Log, msg string) {
	t.Helper()
	want := contentOf(t, l)
	mem.Crash()

	for _, s := range l.segs[:len(l.segs)-1] { // Open would write a missing tail in silence
		stored, err := vfs.ReadFile(mem, s.path)
		require.NoError(t, err, msg)
		require.Equal(t, s.tail(), stored[s.room():], msg)
	}

	l, err := Open(l.opts)
	require.NoError(t, err, msg)
	require.Equal(t, want, contentOf(t, l), msg)
}

func TestWritesAfterADiskErrorAndARestartSurviveAReboot(t *testing.T) {
	states, _ := reference(t)
	for _, e := range diskErrors(t) {
		for _, writes := range []int{0, 3, 20} {
			msg := fmt.Sprintf("%+v, %d writes", e, writes)
			mem, reached := e.cause(t)

			mem.Room(mem.Used()) // the repair needs no space, and a full disk brings the old spares into use
			l := opened(t, scripted(mem))
			requireOneOf(t, contentOf(t, l), states, reached, msg)

			for range writes {
				if err := appendNext(l, 200); err != nil {
					require.True(t, vfs.IsFull(err), "%s: %v", msg, err)
					mem.Room(math.MaxInt64)
				}
			}
			requireSurvivesReboot(t, mem, l, msg)
		}
	}
}

func TestTheRepairCanBeInterruptedAtEachStep(t *testing.T) {
	testsize.Large(t)
	states, _ := reference(t)
	for _, e := range diskErrors(t) {
		for _, how := range []string{"kill", "error", "power"} {
			if how == "power" && e.oldKernel {
				continue // see TestStaleBlocksAfterARebootAreReportedAsDamage
			}

			for step, done := uint64(1), false; !done; step++ {
				msg := fmt.Sprintf("%+v, %s at step %d", e, how, step)
				mem, reached := e.cause(t)
				if how == "error" {
					failSyncs(mem, mem.Count()+step)
				} else {
					mem.HaltAt(mem.Count() + step)
				}
				_, err := Open(scripted(mem))
				done = err == nil

				mem.Fault(nil)
				mem.HaltAt(math.MaxUint64)
				if how == "power" {
					mem.Tear(rand.New(rand.NewPCG(e.at, step)))
				}

				l, err := Open(scripted(mem))
				require.NoError(t, err, msg)
				requireOneOf(t, contentOf(t, l), states, reached, msg)
				require.NoError(t, appendNext(l, 600))
				requireSurvivesReboot(t, mem, l, msg)
			}
		}
	}
}

func TestStaleBlocksAfterARebootAreReportedAsDamage(t *testing.T) {
	mem := vfs.NewMem()
	mem.ExposeStaleBlocks()
	l := created(t, options(mem))
	failSyncs(mem, 0)
	require.ErrorIs(t, appendNext(l, 2000), errIO)

	mem.Fault(nil)
	mem.Crash()
	_, err := Open(options(mem))
	requireDamage(t, err, segmentName(1))
}

// unrepaired returns a log that goes on after a failed sync, as that of release 0.6.0 does after a restart.
func unrepaired(t *testing.T) (*vfs.Mem, *Log) {
	mem := vfs.NewMem()
	l := created(t, options(mem))
	failSyncs(mem, 0)
	require.ErrorIs(t, appendNext(l, 10), errIO)

	mem.Fault(nil)
	l.broken = nil
	return mem, l
}

func TestAStartSavesWritesThatAnOlderReleaseHasLeftInTheCache(t *testing.T) {
	mem, l := unrepaired(t)
	masked := entry(2, 1, string(make([]byte, 2000)))
	require.NoError(t, l.Append(nil, []*raftpb.Entry{masked}, true))
	require.NoError(t, appendNext(l, 2000))
	want := contentOf(t, l)

	var logged bytes.Buffer
	o := options(mem)
	o.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	opened(t, o)
	require.Contains(t, logged.String(), "earlier disk error")

	logged.Reset()
	mem.Crash()
	require.Equal(t, want, contentOf(t, opened(t, o)))
	require.Empty(t, logged.String())
}

func TestASegmentWithFailedPagesIsSafeToReuse(t *testing.T) {
	for _, compactFirst := range []bool{false, true} {
		mem, l := unrepaired(t)
		for len(l.segs) == 1 {
			require.NoError(t, appendNext(l, 1000))
		}
		require.NoError(t, l.SaveSnapshot(l.index.last, voters, nothing))
		if compactFirst {
			require.NoError(t, l.Compact(l.index.last))
		}

		l = opened(t, options(mem))
		require.NoError(t, l.Compact(l.index.last))
		require.Len(t, l.spares, 1)

		mem.Room(mem.Used())
		for len(l.spares) > 0 {
			require.NoError(t, appendNext(l, 1000))
		}
		requireSurvivesReboot(t, mem, l, fmt.Sprint("compacted before the restart: ", compactFirst))
	}
}

func TestAnOrdinaryStartSyncsOneFileOnce(t *testing.T) {
	mem := vfs.NewMem()
	l := created(t, scripted(mem))
	for len(l.segs) < 3 {
		require.NoError(t, appendNext(l, 500))
	}

	var synced []string
	mem.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			synced = append(synced, op.Name)
		}
		return nil
	})
	opened(t, scripted(mem))
	require.Equal(t, []string{filepath.Clean(l.segs[len(l.segs)-1].path)}, synced)
}

func TestADiskErrorNamesOnlyAFileThatExists(t *testing.T) {
	mem := vfs.NewMem()
	l := created(t, options(mem))
	failSyncs(mem, 0)

	err := appendNext(l, 10)
	require.ErrorContains(t, err, segmentName(1))
	require.NotContains(t, err.Error(), segmentTmp)

	var cause *fs.PathError
	require.ErrorAs(t, err, &cause, "a program tells a disk error by this type")
	require.Equal(t, l.segs[0].path, cause.Path)
}
