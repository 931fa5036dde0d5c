package wal

import (
	"errors"
	"io"
	"slices"

	"github.com/clatter-go/clatter/internal/vfs"
)

// holdsUpTo reports whether s may have an entry at or below index, also one that has been replaced.
// The log's mu is held.
func (s *segment) holdsUpTo(index uint64) bool {
	return s.first <= index || (s.replaced != 0 && s.replaced <= index)
}

// SplitAfter begins a new segment if the last one may have an entry at or below index, so that [Log.Compact]
// can free those entries. The log must have reached index. After a [FullError] nothing has changed.
func (l *Log) SplitAfter(index uint64) error {
	if _, ok := l.Boundary(index); ok {
		return nil
	}

	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if err := l.wipe(); err != nil {
		return err
	}
	_, err := l.roll(0)
	return err
}

// Boundary returns how far the log must be compacted so that no segment has an entry at or below index, or 0
// if none has one. ok is false if the last segment may have one; see [Log.SplitAfter].
func (l *Log) Boundary(index uint64) (to uint64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.segs[len(l.segs)-1].holdsUpTo(index) {
		return 0, false
	}

	// After a suffix was replaced, a segment may begin at a lower index than the one before it.
	var reached uint64
	for i, s := range l.segs[:len(l.segs)-1] {
		reached = max(reached, l.segs[i+1].first-1)
		if s.holdsUpTo(index) {
			to = reached
		}
	}
	return to, true
}

// DropIncomingUpTo is [Log.DropIncoming] for a snapshot at or below index.
func (l *Log) DropIncomingUpTo(index uint64) {
	l.receipt.mu.Lock()
	in := l.receipt.in
	l.receipt.mu.Unlock()
	if in != nil && in.mark.index <= index {
		in.Drop()
	}
}

// RemoveLeftovers removes the files with old data that are no part of the log: snapshots whose removal has failed,
// and spare segments that an earlier process did not finish emptying. An error does not poison the log.
func (l *Log) RemoveLeftovers() error {
	l.upkeep.Lock()
	defer l.upkeep.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	names, err := l.opts.list()
	if err != nil {
		return err
	}

	l.mu.Lock()
	newest, spares := l.mark.index, slices.Clone(l.spares)
	l.mu.Unlock()
	for _, name := range names {
		if n, ok := numbered(name, snapshotSuffix); (ok && n < newest) || name == snapshotTmp {
			err = errors.Join(err, l.opts.FS.Remove(l.opts.path(name)))
		}
	}
	for _, s := range spares {
		if s.old && !s.blank {
			err = errors.Join(err, l.removeUnlessBlank(s))
		}
	}
	return err
}

// removeUnlessBlank keeps an empty spare, because it reserves space. An append may take the spare while it is read.
func (l *Log) removeUnlessBlank(s spare) error {
	empty := isBlank(s.file, l.opts.SegmentBytes)

	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	i := slices.IndexFunc(l.spares, func(o spare) bool { return o.path == s.path })
	if i >= 0 {
		l.spares[i].blank = empty
	}
	l.mu.Unlock()
	if i < 0 || empty {
		return nil
	}

	if err := l.opts.FS.Remove(s.path); err != nil {
		return err
	}
	l.mu.Lock()
	l.spares = slices.Delete(l.spares, i, i+1)
	l.mu.Unlock()
	return s.file.Close()
}

// isBlank reports whether size bytes of f can be read and are all zero.
func isBlank(f vfs.File, size int64) bool {
	buf := make([]byte, min(size, 1<<20))
	for at := int64(0); at < size; at += int64(len(buf)) {
		buf = buf[:min(int64(len(buf)), size-at)]
		if _, err := io.ReadFull(io.NewSectionReader(f, at, size), buf); err != nil || !allZero(buf) {
			return false
		}
	}
	return true
}
