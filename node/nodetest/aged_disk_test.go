package nodetest_test

import (
	"bytes"
	"log/slog"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/founding"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wal"
	"github.com/clatter-go/clatter/internal/wire"
)

const agedLogDir = "/data/consensus/raft"

// plantSnapshot replaces the log of a stopped single node by one that starts with a snapshot of state, and
// returns its index. A restore would drop the sessions and all that depends on them.
func plantSnapshot(t *testing.T, disk vfs.FS, state []byte) uint64 {
	var identity struct {
		RaftID uint64         `msgpack:"i"`
		State  founding.State `msgpack:"f"`
	}
	file, err := vfs.ReadFile(disk, "/data/consensus/identity")
	require.NoError(t, err)
	const checksumBytes = 4
	require.NoError(t, wire.Unmarshal(file[checksumBytes:], &identity))
	opts := wal.Options{FS: disk, Dir: agedLogDir, Cluster: identity.State.Decided.Hash(), RaftID: identity.RaftID, Logger: slog.New(slog.DiscardHandler)}

	old, err := wal.Open(opts)
	require.NoError(t, err)
	_, conf, err := old.InitialState()
	require.NoError(t, err)
	require.NoError(t, old.Close())
	names, err := disk.List(agedLogDir)
	require.NoError(t, err)
	for _, name := range names {
		require.NoError(t, disk.Remove(path.Join(agedLogDir, name)))
	}

	m, err := machine.Load(bytes.NewReader(state), int64(len(state)))
	require.NoError(t, err)
	seat := command.Seat{ID: identity.RaftID, Name: "n0", Durable: true}
	require.NoError(t, m.Regroup(m.Applied()+1, m.Term(), uint8(m.Version()), time.Now().UnixNano(), seat, nil))
	planted, err := wal.CreateAt(opts, conf, m.Applied(), m.Term(), m.Encode())
	require.NoError(t, err)
	require.NoError(t, planted.Close())
	return m.Applied()
}

// snapshotIndex returns the index of the oldest snapshot on a disk. An older one is removed only when the
// next is complete.
func snapshotIndex(t *testing.T, disk vfs.FS) uint64 {
	names, err := disk.List(agedLogDir)
	require.NoError(t, err)
	for _, name := range slices.Sorted(slices.Values(names)) {
		if hex, ok := strings.CutSuffix(name, ".snap"); ok {
			index, err := strconv.ParseUint(hex, 16, 64)
			require.NoError(t, err)
			return index
		}
	}
	t.Fatalf("there is no snapshot among %v", names)
	return 0
}
