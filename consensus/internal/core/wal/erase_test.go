package wal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/vfs"
)

func appendText(t *testing.T, l *Log, index, term uint64, text string) {
	t.Helper()
	require.NoError(t, l.Append(hard(term, 0, 1), []*raftpb.Entry{entry(index, term, text)}, true))
}

func filesWith(t *testing.T, o Options, text string) (found []string) {
	t.Helper()
	names, err := o.list()
	require.NoError(t, err)
	for _, name := range names {
		data, err := vfs.ReadFile(o.FS, o.path(name))
		require.NoError(t, err)
		if bytes.Contains(data, []byte(text)) {
			found = append(found, name)
		}
	}
	return found
}

// eraseUpTo does what a replica does for a round of erasure. The log ends at last.
func eraseUpTo(l *Log, index, last uint64) error {
	if err := l.SplitAfter(index); err != nil {
		return err
	}
	if l.mark.index < last {
		if err := l.SaveSnapshot(last, voters, nothing); err != nil {
			return err
		}
	}
	to, _ := l.Boundary(index)
	if err := l.Compact(to); err != nil {
		return err
	}
	return l.RemoveLeftovers()
}

func TestErasureIsCompletedAfterACrashAtAnyStep(t *testing.T) {
	for step := uint64(1); ; step++ {
		mem := vfs.NewMem()
		o := options(mem)
		l := created(t, o)
		appendText(t, l, 2, 2, "PRIVATE")
		require.NoError(t, l.SplitAfter(2))
		appendText(t, l, 3, 2, "recent")
		require.NotEmpty(t, filesWith(t, o, "PRIVATE"))

		mem.HaltAt(mem.Count() + step)
		interrupted := errors.Join(l.SplitAfter(3), eraseUpTo(l, 2, 3))
		mem.Tear(rand.New(rand.NewPCG(step, 1)))

		l = opened(t, o)
		require.NoError(t, eraseUpTo(l, 2, 3))
		require.Empty(t, filesWith(t, o, "PRIVATE"), "step %d", step)
		kept, err := l.Entries(3, 4, 1<<20)
		require.NoError(t, err)
		require.Equal(t, "recent", string(kept[0].GetData()))
		if interrupted == nil {
			require.Len(t, l.spares, 1, "an empty spare stays")
			return
		}
	}
}

func TestErasureFindsEntriesThatHaveReplacedOthers(t *testing.T) {
	o := options(vfs.NewMem())
	l := created(t, o)
	require.NoError(t, l.Append(hard(2, 0, 1), entries(2, 9, 2, 10), true))
	require.NoError(t, l.SplitAfter(9))
	appendText(t, l, 5, 3, "PRIVATE") // in the segment that begins at 10
	require.NoError(t, l.Close())

	l = opened(t, o)
	require.NoError(t, l.SplitAfter(5))
	require.NoError(t, l.Append(hard(3, 0, 1), entries(6, 12, 3, 10), true))
	require.NoError(t, eraseUpTo(l, 5, 12))
	require.Empty(t, filesWith(t, o, "PRIVATE"))
}

func TestASplitOnAFullDiskChangesNothing(t *testing.T) {
	mem := vfs.NewMem()
	l := created(t, options(mem))
	appendText(t, l, 2, 2, "a")
	mem.Room(mem.Used())
	require.ErrorAs(t, l.SplitAfter(2), new(*FullError))
	appendText(t, l, 3, 2, "b")
}

func TestASnapshotThatCouldNotBeRemovedIsALeftover(t *testing.T) {
	mem := vfs.NewMem()
	o := options(mem)
	l := created(t, o)
	appendText(t, l, 2, 2, "a")
	mem.Fault(func(op vfs.Op) error {
		if op.Kind == vfs.OpRemove && strings.HasSuffix(op.Name, snapshotSuffix) {
			return errors.New("busy")
		}
		return nil
	})
	require.Error(t, l.SaveSnapshot(2, voters, nothing))
	require.Error(t, l.RemoveLeftovers())
	require.Len(t, filesWith(t, o, snapshotMagic), 2)

	mem.Fault(nil)
	require.NoError(t, l.RemoveLeftovers())
	require.Equal(t, []string{snapshotName(2)}, filesWith(t, o, snapshotMagic))
}
