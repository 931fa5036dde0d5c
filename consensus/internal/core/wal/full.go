package wal

import "github.com/clatter-go/clatter/internal/vfs"

// A segment is reserved before it is used, so that a full disk is met between two segments. But btrfs,
// ZFS and the like overwrite nothing in place: every write takes room there, and any of them may find
// none.

// unwritten is the error of a write of a frame that was to end at to. A shortage is no poison:
// nothing was synced, and whatever the write has left is wiped before the next one.
func (l *Log) unwritten(s *segment, to int64, err error) error {
	if !vfs.IsShortage(err) {
		return l.poison("write", s.path, err)
	}
	s.soiled = max(s.soiled, to)
	return &FullError{File: s.path, Err: withoutOldName(err, s.path)}
}

// wipe brings the zeros back behind the last frame. They are durable before anything else is written:
// a shorter frame, or a segment that follows, would make damage of what is left there.
func (l *Log) wipe() error {
	s := l.segs[len(l.segs)-1]
	if s.soiled == 0 {
		return nil
	}
	if err := blank(s.file, s.end, s.soiled); err != nil {
		return l.unwritten(s, s.soiled, err)
	}
	if err := s.file.Sync(); err != nil {
		return l.poison("sync", s.path, err)
	}
	s.soiled = 0
	return nil
}
