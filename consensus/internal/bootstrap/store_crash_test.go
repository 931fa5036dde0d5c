package bootstrap

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/internal/core/founding"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/internal/vfs"
)

// pledged is what an acceptor and voter has said to others, who rely on it.
type pledged struct {
	id             uint64
	promised       founding.Ballot
	voted, decided bool
	started        bool
	term           uint64 // that it has voted in
}

// reborn is a founder as far as its store goes, on a disk that may hold something.
func reborn(disk *vfs.Mem) (*Bootstrapper, error) {
	s, err := OpenStore(disk, "data")
	if err != nil {
		return nil, err
	}
	id, err := s.Resume(slog.New(slog.DiscardHandler), wal.Exists)
	if err != nil {
		return nil, err
	}
	f := &Bootstrapper{store: s, id: id, decided: make(chan struct{})}
	f.rules = founding.Rules{Cluster: "test", Expect: 1, Self: founding.Identity{ID: id.RaftID, Name: "n1"}}
	return f, nil
}

// pledge takes an acceptor from its first promise to its first vote as a voter, in the
// order of the engine, and notes what left before the disk lost its power.
func pledge(disk *vfs.Mem) (said pledged) {
	f, err := reborn(disk)
	if err != nil {
		return said
	}
	g := &founding.Genesis{Cluster: "test", Voters: []founding.Identity{f.rules.Self}}
	for round := uint64(1); round <= 3; round++ {
		m := founding.Prepare{Ballot: founding.Ballot{Round: round, ID: 5}, Digest: f.rules.Digest()}
		if _, err := f.answer(func(s founding.State) (founding.State, founding.Reply) { return s.OnPrepare(&f.rules, m) }); err != nil {
			return said
		}
		said.id, said.promised = f.id.RaftID, m.Ballot
	}
	m := founding.Accept{Ballot: founding.Ballot{Round: 4, ID: 5}, Digest: f.rules.Digest(), Value: g}
	if _, err := f.answer(func(s founding.State) (founding.State, founding.Reply) { return s.OnAccept(&f.rules, m) }); err != nil {
		return said
	}
	said.promised, said.voted = m.Ballot, true
	if f.learn(g) != nil {
		return said
	}
	said.decided = true
	log, err := wal.Create(logOf(f), &raftpb.ConfState{Voters: []uint64{said.id}})
	if err != nil {
		return said
	}
	if f.MarkStarted() != nil {
		return said
	}
	said.started = true
	if log.Append(&raftpb.HardState{Term: new(uint64(9)), Vote: new(said.id), Commit: new(uint64(1))}, nil, true) == nil {
		said.term = 9
	}
	return said
}

func logOf(f *Bootstrapper) wal.Options {
	return wal.Options{FS: f.store.FS, Dir: f.store.LogDir(), RaftID: f.id.RaftID, SegmentBytes: 4 << 10}
}

// requireKept wants all of it from the disk as it is now.
func requireKept(t *testing.T, disk *vfs.Mem, said pledged, msg string) *Bootstrapper {
	t.Helper()
	f, err := reborn(disk)
	require.NoError(t, err, msg)
	id := f.id
	if said.id == 0 {
		return f
	}
	require.Equal(t, said.id, id.RaftID, msg)
	require.GreaterOrEqual(t, id.State.Promised.Round, said.promised.Round, msg)
	require.True(t, !said.voted || id.State.Accepted != nil, msg)
	require.True(t, !said.decided || id.State.Decided != nil, msg)
	require.True(t, !said.started || id.Started, msg)
	if said.started {
		log, err := wal.Open(logOf(f))
		require.NoError(t, err, msg)
		hard, _, err := log.InitialState()
		require.NoError(t, err, msg)
		require.GreaterOrEqual(t, hard.GetTerm(), said.term, msg)
		require.NoError(t, log.Close())
	}
	return f
}

func TestPowerLostAtAnyOperationForgetsNoPromiseAndNoStart(t *testing.T) {
	whole := vfs.NewMem()
	require.EqualValues(t, 9, pledge(whole).term)
	for at := uint64(1); at <= whole.Count()+1; at++ {
		for seed := range uint64(6) {
			disk := vfs.NewMem()
			disk.HaltAt(at)
			said := pledge(disk)
			if seed == 0 {
				disk.Crash()
			} else {
				disk.Tear(rand.New(rand.NewPCG(seed, at)))
			}
			msg := fmt.Sprintf("power lost at %d, seed %d", at, seed)
			f := requireKept(t, disk, said, msg)
			if !said.started {
				continue
			}
			require.NoError(t, f.store.DropLog(), msg)
			require.NoError(t, f.store.Close())
			f, err := reborn(disk)
			require.NoError(t, err, msg)
			id := f.id
			require.NotEqual(t, said.id, id.RaftID, "%s: it would vote again in term %d", msg, said.term)
			require.NotNil(t, id.State.Decided, "it belongs to its cluster still")
			require.False(t, id.Started)
			require.NoError(t, f.SaveIdentity())
			disk.Crash()
			again, err := reborn(disk)
			require.NoError(t, err, msg)
			require.Equal(t, id.RaftID, again.id.RaftID, "the new id is durable before it is used")
		}
	}
	t.Logf("%d operations", whole.Count())
}

// The file has one checksum: damage at any byte is damage at byte 0, with its name.
func TestEachByteOfTheIdentityCounts(t *testing.T) {
	disk := vfs.NewMem()
	require.True(t, pledge(disk).started)
	disk.Crash()
	path := filepath.Join("data", identityFile)
	whole, err := vfs.ReadFile(disk, path)
	require.NoError(t, err)
	points := 0
	try := func(b []byte) {
		points++
		require.NoError(t, vfs.WriteFile(disk, path, b))
		_, err := (&Store{FS: disk, dir: "data"}).Load()
		var damaged *consensus.DamagedError
		require.ErrorAs(t, err, &damaged, "point %d", points)
		require.Equal(t, path, damaged.File)
		require.Zero(t, damaged.Offset)
		require.ErrorContains(t, err, path)
	}
	for at, was := range whole {
		for bit := range 8 {
			whole[at] = was ^ 1<<bit
			try(whole)
		}
		for _, is := range []byte{0, 0xff} {
			if whole[at] = is; is != was {
				try(whole)
			}
		}
		whole[at] = was
		try(whole[:at])
	}
	require.NoError(t, vfs.WriteFile(disk, path, whole))
	_, err = (&Store{FS: disk, dir: "data"}).Load()
	require.NoError(t, err)
	t.Logf("%d points", points)
}
