package wal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// A retired log belongs to a Raft ID that the directory had earlier. It never takes part in Raft again,
// but may be the last copy of the state. Its files keep their names until the next log is created, and
// then get retiredSuffix.
const retiredSuffix = ".retired"

// fileSet is the part of a directory with or without retiredSuffix.
type fileSet struct {
	opts   Options  // open these files; RaftID is 0 if no segment says whose they are
	names  []string // without the suffix
	hasLog bool
}

// list returns the names of the log's files, without their suffix.
func (o *Options) list() (names []string, err error) {
	all, err := o.FS.List(o.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, name := range all {
		if name, retired := strings.CutSuffix(name, retiredSuffix); retired == (o.suffix != "") {
			names = append(names, name)
		}
	}
	return names, err
}

// readFileSet returns ErrForeign for a log of another cluster.
func readFileSet(opts Options, suffix string) (s fileSet, err error) {
	opts.suffix, opts.RaftID = suffix, 0
	s.opts = opts
	if s.names, err = opts.list(); err != nil {
		return s, err
	}
	s.names = slices.DeleteFunc(s.names, func(name string) bool {
		return !slices.Contains([]string{segmentSuffix, snapshotSuffix, spareSuffix, tmpSuffix}, filepath.Ext(name))
	})

	i := slices.IndexFunc(s.names, isSegment)
	s.hasLog = i >= 0
	if !s.hasLog {
		return s, nil
	}

	path := opts.path(s.names[i])
	file, err := opts.FS.Open(path)
	if err != nil {
		return s, err
	}
	defer func() { _ = file.Close() }() // nothing was written

	head := make([]byte, segmentHead)
	if _, err := file.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return s, err
	}

	// parseSegmentHead refuses another Raft ID, but any ID will do here, so take the one in the segment's head.
	opts.RaftID = binary.LittleEndian.Uint64(head[32:])
	if _, err = parseSegmentHead(head, path, &opts); errors.As(err, new(*CorruptError)) {
		return s, nil
	}
	s.opts = opts
	return s, err
}

func readFileSets(opts Options) (plain, renamed fileSet, err error) {
	if plain, err = readFileSet(opts, ""); err == nil {
		renamed, err = readFileSet(opts, retiredSuffix)
	}
	return plain, renamed, err
}

// retiredFor reports whether s is a log of another Raft ID than that of opts.
func (s *fileSet) retiredFor(opts Options) bool { return s.hasLog && s.opts.RaftID != opts.RaftID }

// each changes all files durably. The segments come last, so that a crash leaves one that says whose
// the remaining files are.
func (s *fileSet) each(change func(path string) error) error {
	if len(s.names) == 0 {
		return nil
	}
	for _, segments := range []bool{false, true} {
		for _, name := range s.names {
			if isSegment(name) != segments {
				continue
			}
			if err := change(s.opts.path(name)); err != nil {
				return err
			}
		}
		if err := s.opts.FS.SyncDir(s.opts.Dir); err != nil {
			return err
		}
	}
	return nil
}

func (s *fileSet) remove() error { return s.each(s.opts.FS.Remove) }

func (s *fileSet) rename() error {
	return s.each(func(path string) error { return s.opts.FS.Rename(path, path+retiredSuffix) })
}

// OpenUnused opens the log of a Raft ID that has never sent a message, or returns ErrNotFound once the
// directory is ready for [Create]. It keeps the log of an earlier ID as the retired log. A log of
// another cluster is left alone, with ErrForeign.
func OpenUnused(opts Options) (*Log, error) {
	plain, renamed, err := readFileSets(opts)
	if err != nil {
		return nil, err
	}
	free := plain.remove
	switch {
	case !plain.hasLog:
	case !plain.retiredFor(opts):
		l, err := Open(opts)
		used := slices.ContainsFunc(plain.names, func(name string) bool {
			return name != segmentName(1) && name != snapshotName(firstIndex) && !strings.HasSuffix(name, tmpSuffix)
		})
		if used || !errors.As(err, new(*CorruptError)) {
			return l, err
		}
	case renamed.hasLog && renamed.opts.RaftID != plain.opts.RaftID:
		// The later log never caught up, or the earlier one would have been deleted.
	default:
		free = plain.rename
	}
	if err := free(); err != nil {
		return nil, fmt.Errorf("prepare %s for a new log: %w", opts.Dir, err)
	}
	return nil, ErrNotFound
}

// Retired returns the options that open each retired log in the directory of opts. It completes a
// renaming that a crash has interrupted.
func Retired(opts Options) (logs []Options, err error) {
	plain, renamed, err := readFileSets(opts)
	if err != nil {
		return nil, err
	}
	if plain.retiredFor(opts) && len(renamed.names) > 0 && (!renamed.hasLog || renamed.opts.RaftID == plain.opts.RaftID) {
		if err := plain.rename(); err != nil {
			return nil, err
		}
		return Retired(opts)
	}
	for _, s := range []fileSet{plain, renamed} {
		if s.retiredFor(opts) {
			s.opts.RaftID = cmp.Or(s.opts.RaftID, opts.RaftID) // Open then reports the damaged segment
			logs = append(logs, s.opts)
		}
	}
	return logs, nil
}

// HasRetired reports whether the directory of opts holds any part of a retired log.
func HasRetired(opts Options) (bool, error) {
	plain, renamed, err := readFileSets(opts)
	return plain.retiredFor(opts) || len(renamed.names) > 0, err
}

// DropRetired deletes the retired logs. inUse says that the Raft ID of opts has a log there, so that
// only renamed files can be retired.
func DropRetired(opts Options, inUse bool) error {
	renamed, err := readFileSet(opts, retiredSuffix)
	if err == nil {
		err = renamed.remove()
	}
	if err != nil || inUse {
		return err
	}
	plain, err := readFileSet(opts, "")
	if err != nil || !plain.retiredFor(opts) {
		return err
	}
	return plain.remove()
}
