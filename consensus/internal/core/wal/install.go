package wal

import (
	"errors"
	"fmt"
	"io/fs"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/vfs"
)

// Install makes the received snapshot of meta the beginning of the log, which goes on with the
// entry behind it; hs is the HardState to go with it, nil for no change. The order of the disk is:
// the file has its name and that is durable; a new segment says that the log begins anew behind
// it; only then the files before it go (protocol 17). A crash in between leaves the log before or
// the log after, never less.
//
// A snapshot that is not newer than the log's own is installed already: nothing happens. One that
// was not received whole is [ErrInvalid]. A [FullError] changes nothing, and the same call succeeds
// once there is room. All else poisons the log.
func (l *Log) Install(meta *raftpb.SnapshotMetadata, hs *raftpb.HardState) error {
	l.upkeep.Lock()
	defer l.upkeep.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	l.mu.Lock()
	before := l.mark.index
	l.mu.Unlock()
	if meta.GetIndex() <= before {
		return nil
	}
	mark, err := l.adopt(meta)
	if err != nil {
		return err
	}
	gone, err := l.beginAnew(mark, hs)
	if err != nil {
		return err
	}
	return l.release(gone, before)
}

// adopt gives the received file its name.
func (l *Log) adopt(meta *raftpb.SnapshotMetadata) (*marker, error) {
	r := &l.receipt
	r.mu.Lock()
	defer r.mu.Unlock()
	in := r.in
	if in == nil || !in.whole || in.mark.index != meta.GetIndex() || in.mark.term != meta.GetTerm() {
		return nil, fmt.Errorf("%w: the snapshot at %d was not received", ErrInvalid, meta.GetIndex())
	}
	if in.named {
		return &in.mark, nil // by an earlier call, which then found no room for the segment
	}
	path := l.opts.path(snapshotName(in.mark.index))
	if err := l.opts.FS.Rename(l.opts.path(receiptTmp), path); vfs.IsShortage(err) {
		return nil, &FullError{File: path, Err: err}
	} else if err != nil {
		return nil, l.poison("name", path, err)
	}
	in.named = true
	if err := l.opts.FS.SyncDir(l.opts.Dir); err != nil {
		return nil, l.poison("sync", l.opts.Dir, err)
	}
	return &in.mark, nil
}

// beginAnew makes the segment that the log goes on in, and takes all others out. The
// segment's own name is what commits the installation: its first frame, durable before
// it has a name, carries the marker and the HardState.
func (l *Log) beginAnew(mark *marker, hs *raftpb.HardState) ([]*segment, error) {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return nil, err
	}
	if err := l.wipe(); err != nil {
		return nil, err
	}
	hard := l.hard
	if n := (hardState{hs.GetTerm(), hs.GetVote(), hs.GetCommit()}); n != (hardState{}) {
		hard = n
	}
	// Raft starts neither behind its own snapshot nor from a commit index that the log
	// does not reach; the entries up to a later one follow in frames of their own.
	hard.commit = mark.index
	prev := l.segs[len(l.segs)-1]
	s := &segment{seq: prev.seq + 1, first: mark.index + 1, term: mark.term, chain: l.chain, size: l.opts.SegmentBytes, fresh: true}
	chain, err := l.makeSegment(s, &hard, mark, 0)
	if err != nil {
		return nil, err
	}
	l.chain, l.lagging = chain, false
	l.files.Lock() // no reader is in a segment that goes
	defer l.files.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	gone := l.segs
	l.segs = []*segment{s}
	l.index = index{base: mark.index, baseTerm: mark.term, last: mark.index}
	l.hard, l.mark = hard, *mark
	return gone, nil
}

// release removes what was before the installed snapshot: the segments, then the snapshot that the
// log began with.
func (l *Log) release(gone []*segment, before uint64) error {
	l.receipt.mu.Lock()
	if in := l.receipt.in; in != nil && in.named {
		l.receipt.in = nil
		in.discard()
	}
	l.receipt.mu.Unlock()
	if err := l.letGo(gone); err != nil {
		return err
	}
	if err := l.removeSnapshot(before); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return l.poison("remove", l.opts.path(snapshotName(before)), err)
	}
	return nil
}
