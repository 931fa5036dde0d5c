package voter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/consensus/internal/bootstrap"
	"github.com/clatter-go/clatter/consensus/internal/core/founding"
	"github.com/clatter-go/clatter/consensus/internal/core/replica"
	"github.com/clatter-go/clatter/consensus/internal/core/wal"
	"github.com/clatter-go/clatter/consensus/internal/protocol"
	"github.com/clatter-go/clatter/internal/command"
	"github.com/clatter-go/clatter/internal/machine"
	"github.com/clatter-go/clatter/internal/outcome"
	"github.com/clatter-go/clatter/internal/vfs"
)

// Salvaged is what the directory of one voter knows when the others are gone.
type Salvaged struct {
	protocol.Copy
	Term    uint64 // of the entry at Index
	Cluster string // its name

	LeftOut *LeftOut // nil unless an entry makes the state machine panic
}

// LeftOut is the end of a log, from the entry that makes the state machine panic.
type LeftOut struct {
	First, Last uint64
	Commands    map[string]int // by operation
	Cause       string
	Stack       string
}

// Salvage returns the state that the log in dir leads to, to its last entry. Whether the last
// ones were committed only the lost voters knew. An entry that was answered is in the log of a
// majority, so it is not left out, and one that was not may have happened: its caller was told
// so. Nobody else may have the directory. It is opened as by a start: what the last write left
// half done is cut off, and nothing else is changed.
//
// The log of an earlier Raft ID of the directory is used if it goes further than the current one.
//
// If an entry makes the state machine panic, the state is that before the entry.
func Salvage(ctx context.Context, fsys vfs.FS, dir string, log *slog.Logger) (_ *Salvaged, err error) {
	defer machine.Contain("recovery", &err)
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
	noReplica := fmt.Errorf("%s has no replica: only voters and standbys have one", dir)
	if g == nil {
		return nil, noReplica
	}
	opts := wal.Options{FS: s.FS, Dir: s.LogDir(), Cluster: g.Hash(), RaftID: id.RaftID, Logger: log}
	var best *Salvaged
	if id.Started {
		// A log that has caught up is newer than any retired one, which may be partly deleted.
		var caughtUp bool
		if best, caughtUp, err = salvageLog(ctx, opts, g); err != nil || caughtUp {
			return best, err
		}
	}
	retired, err := wal.Retired(opts)
	if err != nil {
		return nil, err
	}
	for _, opts := range retired {
		old, _, err := salvageLog(ctx, opts, g)
		if err != nil {
			return nil, err
		}
		if best == nil || old != nil && (old.Term > best.Term || old.Term == best.Term && old.Index > best.Index) {
			best = old
		}
	}
	if best == nil {
		return nil, noReplica
	}
	return best, nil
}

// salvageLog replays one log, and returns nil if that is still empty.
// caughtUp says that its Raft ID is a member at its end.
func salvageLog(ctx context.Context, opts wal.Options, g *founding.Genesis) (_ *Salvaged, caughtUp bool, _ error) {
	l, err := wal.Open(opts)
	if err != nil {
		return nil, false, AsDamaged(err)
	}
	defer l.Close()
	last, err := l.LastIndex()
	if err != nil {
		return nil, false, err
	}
	var leftOut *LeftOut
	m, err := replay(ctx, l, g, last)
	if bug, ok := errors.AsType[*machine.PanicError](err); ok && bug.Index != 0 {
		if leftOut, err = describeRest(ctx, l, bug, last); err == nil {
			m, err = replay(ctx, l, g, bug.Index-1) // from the start, because the entry was applied in part
		}
	}
	if err != nil {
		return nil, false, AsDamaged(err)
	}
	if m.Applied() == 0 {
		return nil, false, nil
	}
	term, err := l.Term(m.Applied())
	if err != nil {
		return nil, false, err
	}
	caughtUp = slices.ContainsFunc(m.Seats(), func(s command.Seat) bool { return s.ID == opts.RaftID })
	return &Salvaged{Copy: protocol.Copy{Index: m.Applied(), Rev: m.Rev(), State: m.Encode()}, Term: term, Cluster: g.Cluster, LeftOut: leftOut}, caughtUp, nil
}

// replay applies a log up to the index last, without asking whether it is committed.
func replay(ctx context.Context, l *wal.Log, g *founding.Genesis, last uint64) (*machine.Machine, error) {
	from, err := readSnapshot(l, g)
	if err != nil {
		return nil, err
	}
	m, group := from.machine, replica.NewGroup(from.meta.GetConfState())
	err = eachEntry(ctx, l, from.meta.GetIndex()+1, last, func(e *raftpb.Entry) (err error) {
		if e.GetType() == raftpb.EntryNormal {
			_, err = m.Apply(e.GetIndex(), e.GetTerm(), e.GetData())
		} else {
			_, err = group.Reconfigure(m, e)
		}
		if err != nil {
			return fmt.Errorf("apply entry %d: %w", e.GetIndex(), err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return m, nil
}

// describeRest counts the commands from the entry of bug up to the index last.
func describeRest(ctx context.Context, l *wal.Log, bug *machine.PanicError, last uint64) (*LeftOut, error) {
	rest := &LeftOut{First: bug.Index, Last: last, Commands: map[string]int{}, Cause: bug.Error(), Stack: bug.Stack}
	return rest, eachEntry(ctx, l, bug.Index, last, func(e *raftpb.Entry) error {
		if e.GetType() != raftpb.EntryNormal {
			return nil
		}
		_, cmds, _ := command.DecodeEntry(e.GetData()) // raft's own entries are empty
		for _, raw := range cmds {
			op, _ := command.OpOf(raw)
			rest.Commands[op.Name()]++
		}
		return nil
	})
}

// eachEntry visits the entries from first to last. It reads a part at a time, because the whole log
// may not fit in memory.
func eachEntry(ctx context.Context, l *wal.Log, first, last uint64, visit func(*raftpb.Entry) error) error {
	for next := first; next <= last; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		entries, err := l.Entries(next, last+1, 1<<20)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if err := visit(e); err != nil {
				return err
			}
		}
		next += uint64(len(entries))
	}
	return nil
}

// AsDamaged turns an error that reports a corrupt log into an *consensus.DamagedError, and returns any
// other unchanged.
func AsDamaged(err error) error {
	if c := (*wal.CorruptError)(nil); errors.As(err, &c) {
		return outcome.NewDamagedError(c.File, c.Offset, c.Reason, err)
	}
	return err
}
