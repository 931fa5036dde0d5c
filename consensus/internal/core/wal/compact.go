package wal

import (
	"errors"
	"fmt"

	"github.com/clatter-go/clatter/internal/vfs"
)

// maxSpares bounds the disk that waits for reuse.
const maxSpares = 2

// Compact lets entries up to index to go, as far as whole segments hold nothing else
// and the newest snapshot covers them: FirstIndex moves to the start of a segment. Two
// segments are kept for reuse, filled with zeros here so that appends need not.
func (l *Log) Compact(to uint64) error {
	l.upkeep.Lock()
	defer l.upkeep.Unlock()
	gone, err := l.retire(to)
	if err != nil {
		return err
	}
	return l.letGo(gone)
}

// CanCompact reports whether Compact(to) would free a segment. It never waits for the disk.
func (l *Log) CanCompact(to uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.segs) > 1 && l.segs[1].first <= min(to, l.mark.index)+1
}

// letGo disposes of segments, oldest first and each durably before the next. After an error the
// others keep their names: the next Open finds them in front of the log, whole, and they can be
// compacted then. Until that nothing more may go, or there would be a gap behind them.
func (l *Log) letGo(gone []*segment) error {
	for i, s := range gone {
		if err := l.dispose(s); err != nil {
			for _, s := range gone[i+1:] {
				err = errors.Join(err, s.file.Close())
			}
			return l.poison("let go of", s.path, err)
		}
	}
	return nil
}

// Behind returns the highest entry up to which the log can be let go so that at least so
// many bytes of frames stay, 0 if there are fewer.
func (l *Log) Behind(bytes int64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := len(l.segs) - 1; i >= 0; i-- {
		if bytes -= l.segs[i].end; bytes <= 0 {
			return l.segs[i].first - 1
		}
	}
	return 0
}

// retire takes segments out of the log, once no reader is in them. The last one stays,
// and with it the HardState and the marker: every segment starts with both.
func (l *Log) retire(to uint64) ([]*segment, error) {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return nil, err
	}
	l.files.Lock()
	defer l.files.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	to = min(to, l.mark.index) // what no snapshot holds is nowhere else
	n := 0
	// Whatever is current in a segment lies before the first entry of the next one.
	for n+1 < len(l.segs) && l.segs[n+1].first <= to+1 {
		n++
	}
	gone := l.segs[:n:n]
	// A copy, or its array would keep those that go in memory.
	l.segs = append([]*segment(nil), l.segs[n:]...)
	l.index.compact(l.segs[0].first-1, gone)
	return gone, nil
}

// dispose takes the segment's name away, durably before the next one's: a log with a
// gap would be damage. Only then its bytes may go.
func (l *Log) dispose(s *segment) error {
	if l.wanted(s) {
		err := l.recycle(s)
		if err == nil {
			return nil
		}
		// Where nothing is overwritten in place a full disk has no room for the zeros either: then
		// the segment goes, which makes some.
		if !vfs.IsShortage(err) {
			return errors.Join(err, s.file.Close())
		}
	}
	return errors.Join(s.file.Close(), l.opts.FS.Remove(s.path), l.opts.FS.SyncDir(l.opts.Dir))
}

// recycle keeps a segment for the next one that is needed, under a name that says so.
func (l *Log) recycle(s *segment) error {
	if err := l.dropOld(); err != nil {
		return err
	}
	path := l.opts.path(fmt.Sprintf("%016x%s", s.seq, spareSuffix))
	if err := l.opts.FS.Rename(s.path, path); err != nil {
		return err
	}
	s.path = path
	if err := l.opts.FS.SyncDir(l.opts.Dir); err != nil {
		return err
	}
	if err := s.empty(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.spares = append(l.spares, spare{path: path, file: s.file})
	return nil
}

// wanted reports whether s can be recycled: of the usual size, and not too many.
func (l *Log) wanted(s *segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return s.size == l.opts.SegmentBytes && (len(l.spares) < maxSpares || l.spares[0].old)
}

// inherit keeps a segment that was retired before the log was opened, and reports whether it could.
// On a full disk others would take its room at once.
func (l *Log) inherit(name string) bool {
	path := l.opts.path(name)
	info, err := l.opts.FS.Stat(path)
	if err != nil || info.Bytes != l.opts.SegmentBytes || len(l.spares) == maxSpares {
		return false
	}
	file, err := l.opts.FS.Open(path)
	if err != nil {
		return false
	}
	// Emptying it may have been cut short, or its sync have failed, so nothing is known of its bytes.
	l.spares = append(l.spares, spare{path: path, file: file, old: true})
	return true
}

// dropOld makes a place for a spare that is better: it will be all zero.
func (l *Log) dropOld() error {
	l.mu.Lock()
	if len(l.spares) < maxSpares {
		l.mu.Unlock()
		return nil
	}
	old := l.spares[0]
	l.spares = append([]spare(nil), l.spares[1:]...)
	l.mu.Unlock()
	return errors.Join(old.file.Close(), l.opts.FS.Remove(old.path))
}

// blank fills a part of a file with zeros.
func blank(f vfs.File, from, to int64) error {
	b := make([]byte, min(to-from, 1<<20))
	for from < to {
		n, err := f.WriteAt(b[:min(int64(len(b)), to-from)], from)
		if err != nil {
			return err
		}
		from += int64(n)
	}
	return nil
}
