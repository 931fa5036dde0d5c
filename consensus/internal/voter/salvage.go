package voter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/bootstrap"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/founding"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/replica"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wal"
)

// Salvaged is what the directory of one voter knows when the others are gone.
type Salvaged struct {
	protocol.Copy
	Term    uint64 // of the entry at Index
	Cluster string // its name
}

// Salvage returns the state that the log in dir leads to, to its last entry. Whether the last
// ones were committed only the lost voters knew. An entry that was answered is in the log of a
// majority, so it is not left out, and one that was not may have happened: its caller was told
// so. Nobody else may have the directory. It is opened as by a start: what the last write left
// half done is cut off, and nothing else is changed.
func Salvage(ctx context.Context, fsys vfs.FS, dir string, log *slog.Logger) (*Salvaged, error) {
	s, err := bootstrap.OpenStore(fsys, dir)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	id, err := s.Load()
	if err != nil {
		return nil, err
	}
	g := id.State.Decided
	if g == nil || !id.Started {
		return nil, fmt.Errorf("%s has no replica: only voters and standbys have one", dir)
	}
	l, err := wal.Open(wal.Options{FS: s.FS, Dir: s.LogDir(), Cluster: g.Hash(), RaftID: id.RaftID, Logger: log})
	if err != nil {
		return nil, AsDamaged(err)
	}
	defer l.Close()
	m, err := replay(ctx, l, g)
	if err != nil {
		return nil, AsDamaged(err)
	}
	term, err := l.Term(m.Applied())
	if err != nil {
		return nil, err
	}
	return &Salvaged{Copy: protocol.Copy{Index: m.Applied(), Rev: m.Rev(), State: m.Encode()}, Term: term, Cluster: g.Cluster}, nil
}

// replay applies all that a log has to a machine, without asking whether it is committed.
func replay(ctx context.Context, l *wal.Log, g *founding.Genesis) (*machine.Machine, error) {
	from, err := readSnapshot(l, g)
	if err != nil {
		return nil, err
	}
	m, group := from.machine, replica.NewGroup(from.meta.GetConfState())
	last, err := l.LastIndex()
	if err != nil {
		return nil, err
	}
	for next := from.meta.GetIndex() + 1; next <= last; {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		// A part at a time: all of the log may not fit in memory.
		entries, err := l.Entries(next, last+1, 1<<20)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if e.GetType() == raftpb.EntryNormal {
				_, err = m.Apply(e.GetIndex(), e.GetTerm(), e.GetData())
			} else {
				_, err = group.Reconfigure(m, e)
			}
			if err != nil {
				return nil, fmt.Errorf("apply entry %d: %w", e.GetIndex(), err)
			}
		}
		next += uint64(len(entries))
	}
	return m, nil
}

// AsDamaged turns an error that reports a corrupt log into an *outcome.DamagedError, and returns any
// other unchanged.
func AsDamaged(err error) error {
	if c := (*wal.CorruptError)(nil); errors.As(err, &c) {
		return outcome.NewDamagedError(c.File, c.Offset, c.Reason, err)
	}
	return err
}
