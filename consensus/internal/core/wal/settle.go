package wal

import (
	"fmt"

	"github.com/clatter-go/clatter/internal/vfs"
)

// settle makes durable what Open has read. The previous process may have died before a sync, or that sync
// may have failed, which leaves cached pages that the disk does not have. The first error poisons a log, so
// only its last write is in doubt: a frame with the zeros behind it, or the tail of a segment.
func (l *Log) settle(end *lastFrame) error {
	if err := l.rewriteEnd(end); err != nil {
		return err
	}
	if err := l.repair(end.seg, end.data); err != nil {
		return err
	}

	// The name of a segment must be durable before the tail that announces it.
	// Otherwise a loss of power would look as if the file had been removed.
	if err := l.opts.FS.SyncDir(l.opts.Dir); err != nil {
		return err
	}

	for _, s := range l.segs[:len(l.segs)-1] {
		lastWritten := s.seq+1 == end.seg.seq && end.off == segmentHead
		if s.ended && !lastWritten {
			continue
		}
		if err := l.rewriteTail(s); err != nil {
			return fmt.Errorf("end %s: %w", s.path, err)
		}
	}
	return nil
}

// rewriteEnd removes a torn frame, and writes the last whole frame again.
// The latter is for systems on which [vfs.Repair] cannot read past the cache.
func (l *Log) rewriteEnd(end *lastFrame) error {
	s := end.seg
	if end.torn > s.end {
		l.opts.Logger.Warn("wal: removed a torn frame that was never acknowledged", "file", s.path, "offset", s.end, "bytes", end.torn-s.end)
		clear(end.data[s.end:end.torn])
		if err := blank(s.file, s.end, end.torn); err != nil {
			return fmt.Errorf("remove the torn frame at the end of %s: %w", s.path, err)
		}
	}

	if _, err := s.file.WriteAt(end.data[end.off:s.end], end.off); err != nil {
		return fmt.Errorf("write the last frame of %s again: %w", s.path, err)
	}
	return nil
}

// rewriteTail makes the tail of a segment that has a successor durable.
func (l *Log) rewriteTail(s *segment) error {
	if err := s.finish(); err != nil {
		return err
	}

	data, err := vfs.ReadFile(l.opts.FS, s.path)
	if err != nil {
		return err
	}
	return l.repair(s, data)
}

// repair makes sure that the disk holds data as the contents of s.
func (l *Log) repair(s *segment, data []byte) error {
	repaired, err := vfs.Repair(s.file, data)
	if err != nil {
		return fmt.Errorf("sync %s: %w", s.path, err)
	}

	if repaired {
		l.opts.Logger.Warn("wal: rewrote data that an earlier disk error had left only in the page cache", "file", s.path)
	}
	return nil
}
