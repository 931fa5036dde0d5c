package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/internal/vfs"
)

// Every first voter starts from the same synthetic snapshot, so that no log begins with
// entries that only one of them wrote.
const firstIndex, firstTerm = 1, 1

// Create makes a log that begins behind a snapshot with an empty body, of index 1 and
// term 1, whose voters are those of conf. It is an fs.ErrExist error if there is a log.
// What an interrupted Create left behind is replaced.
func Create(opts Options, conf *raftpb.ConfState) (*Log, error) {
	return CreateAt(opts, conf, firstIndex, firstTerm, nil)
}

// IsFirst reports whether a snapshot is the one with which [Create] begins a log.
func IsFirst(meta *raftpb.SnapshotMetadata) bool { return meta.GetIndex() == firstIndex }

// CreateAt is [Create] with a snapshot of the given index, term and body.
func CreateAt(opts Options, conf *raftpb.ConfState, at, term uint64, body []byte) (*Log, error) {
	return CreateFrom(opts, conf, at, term, func(w io.Writer) error { _, err := bytes.NewReader(body).WriteTo(w); return err })
}

// CreateFrom is [CreateAt] with a body that write supplies in pieces.
func CreateFrom(opts Options, conf *raftpb.ConfState, at, term uint64, write func(io.Writer) error) (*Log, error) {
	if err := opts.complete(); err != nil {
		return nil, err
	}
	l := &Log{opts: opts}
	if err := opts.FS.MkdirAll(opts.Dir); err != nil {
		return nil, l.uncreated(err)
	}
	names, err := opts.FS.List(opts.Dir)
	if err != nil {
		return nil, l.uncreated(err)
	}
	if slices.ContainsFunc(names, isSegment) {
		return nil, l.uncreated(fs.ErrExist)
	}
	l.mark = marker{index: at, term: term}
	if l.mark.conf, err = proto.Marshal(conf); err != nil {
		return nil, l.uncreated(err)
	}
	if err := l.writeSnapshot(&l.mark, write); err != nil {
		return nil, l.uncreated(err)
	}
	l.hard = hardState{term: term, commit: at}
	l.index = index{base: at, baseTerm: term, last: at}
	// The segment comes last, because with it there is a log: see [Exists].
	s := &segment{seq: 1, first: at + 1, term: term, size: opts.SegmentBytes}
	if l.chain, err = l.makeSegment(s, &l.hard, &l.mark, 0); err != nil {
		return nil, l.uncreated(err)
	}
	l.segs = []*segment{s}
	return l, nil
}

// Exists reports whether there is any part of a log in a directory. A snapshot alone is none: the
// votes of its voter, and what it acknowledged later, are gone.
func Exists(fsys vfs.FS, dir string) (bool, error) {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return slices.ContainsFunc(names, isSegment), err
}

func isSegment(name string) bool { return strings.HasSuffix(name, segmentSuffix) }

func (l *Log) uncreated(err error) error {
	return fmt.Errorf("create a log in %s: %w", l.opts.Dir, err)
}

// Open reads and verifies the whole log and its snapshot. A torn last frame, which was
// never acknowledged, is removed. It returns [ErrNotFound], [CorruptError] or
// [ErrForeign], each with the path, and has then changed nothing on disk.
func Open(opts Options) (*Log, error) {
	if err := opts.complete(); err != nil {
		return nil, err
	}
	l := &Log{opts: opts}
	if err := l.load(); err != nil {
		for _, s := range append(l.past, l.segs...) {
			_ = s.file.Close() // nothing was written
		}
		for _, s := range l.spares {
			_ = s.file.Close()
		}
		return nil, fmt.Errorf("open the log: %w", err)
	}
	return l, nil
}

// load verifies everything before it changes anything: whoever has a damaged log must
// still find all of it, to restore what can be restored. This is what a crash can
// leave, and what becomes of it:
//
//	a part of the last frame           filled with zeros: it was never acknowledged
//	the last frame, whole              written again and synced: it may have been acknowledged
//	pages whose sync has failed        written again: see settle
//	*.tmp                              removed: files in the making
//	*.spare                            kept, as far as they fit: retired segments
//	a snapshot that nothing names      removed: its marker had to follow, or a newer one did
//	a segment without its tail         gets it, if another one follows
//	segments before an installation    removed: the name of the new segment has completed it
//
// All else is damage.
func (l *Log) load() error {
	names, err := l.opts.list()
	if err != nil {
		return err
	}
	var logs []string // List sorts, and the numbers have one width
	for _, name := range names {
		if _, ok := numbered(name, segmentSuffix); ok {
			logs = append(logs, name)
		}
	}
	if len(logs) == 0 {
		return fmt.Errorf("%s: %w", l.opts.Dir, ErrNotFound)
	}
	var end lastFrame
	for i, name := range logs {
		if end, err = l.replay(name, i == len(logs)-1, end.data); err != nil {
			return err
		}
	}
	if s := end.seg; s.ended {
		return &CorruptError{File: l.opts.path(segmentName(s.seq + 1)), Reason: fmt.Sprintf("the file is missing: %s was ended by it", segmentName(s.seq))}
	}
	if err := l.connect(); err != nil {
		return err
	}
	if err := l.verifySnapshot(); err != nil {
		return err
	}
	if err := l.dropUnfinished(names); err != nil {
		return err
	}
	if err := l.settle(&end); err != nil {
		return err
	}
	return l.tidy(names)
}

// lastFrame is what the last segment ends with.
type lastFrame struct {
	seg  *segment
	data []byte // the whole file, as it was verified
	off  int64
	torn int64 // what follows up to there is a torn frame; 0 for none
}

// replay verifies a segment and takes its records in. It reads into buf if that is large enough.
func (l *Log) replay(name string, last bool, buf []byte) (end lastFrame, err error) {
	path := l.opts.path(name)
	s, data, err := l.readSegment(name, buf)
	if err != nil {
		return end, err
	}
	l.segs = append(l.segs, s)
	s.end = segmentHead
	end = lastFrame{seg: s, data: data, off: segmentHead}

	b := data[:s.room()]
	damaged := func(reason string) error { return &CorruptError{File: path, Offset: s.end, Reason: reason} }
	for !allZero(b[s.end:]) {
		f, ok := parseHead(b[s.end:], s.salt)
		var payload []byte
		if ok {
			payload, ok = f.open(b[s.end:], l.chain, s.salt)
		}
		if !ok {
			torn, reason := tear(b, int(s.end), s.salt)
			// A segment is made durable with its first frame before it has a name, and
			// is whole before the next one begins: neither can be torn.
			if !last || s.end == segmentHead {
				reason = "a frame fails its checksum, and it was synced"
			}
			if reason != "" {
				return end, damaged(reason)
			}
			end.torn = int64(torn)
			return end, nil
		}
		place := point{seg: s, off: s.end, chain: l.chain}
		if reason := l.take(payload, place); reason != "" {
			return end, damaged(reason)
		}
		if last {
			mask(payload, s.salt, f.key) // settle needs the bytes as they are stored
		}
		l.chain, end.off = f.sum, s.end
		s.end += int64(f.bytes())
	}
	if s.end == segmentHead {
		return end, damaged("the first frame of the segment is gone")
	}
	if s.fresh && l.mark.index < s.first-1 {
		return end, damaged("the snapshot behind which the segment begins is not named")
	}
	return end, nil
}

// readSegment reads a whole file and checks that it is the next of the log.
func (l *Log) readSegment(name string, buf []byte) (*segment, []byte, error) {
	path := l.opts.path(name)
	file, err := l.opts.FS.Open(path)
	if err != nil {
		return nil, nil, err
	}
	s, b, err := l.verifySegment(file, name, buf)
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	s.file, s.inherited = file, true
	if len(l.segs) == 0 { // older ones were compacted, so its head is where the chain begins
		l.chain = s.chain
	}
	if len(l.segs) == 0 || s.fresh {
		l.index = index{base: s.first - 1, baseTerm: s.term, last: s.first - 1}
		l.past, l.segs = append(l.past, l.segs...), nil
	}
	return s, b, nil
}

// verifySegment returns the head of a file, once it is known to be whole, and all its
// bytes. Only a verified head says how much memory the rest takes: whatever else
// has the name of a segment may be of any size.
func (l *Log) verifySegment(file vfs.File, name string, buf []byte) (*segment, []byte, error) {
	size, err := file.Size()
	if err != nil {
		return nil, nil, err
	}
	head := make([]byte, min(size, segmentHead))
	if _, err := file.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, nil, err
	}
	s, err := parseSegmentHead(head, l.opts.path(name), &l.opts)
	if err != nil {
		return nil, nil, err
	}
	if err := l.follows(s, name, size); err != nil {
		return nil, nil, err
	}

	if int64(cap(buf)) < size {
		buf = make([]byte, size)
	}
	b := buf[:size]
	if n, err := file.ReadAt(b, 0); n < len(b) {
		return nil, nil, fmt.Errorf("read %s: %w", s.path, err)
	}
	return s, b, s.parseTail(b)
}

// follows checks what the head of s says against what was read so far.
func (l *Log) follows(s *segment, name string, size int64) error {
	damaged := func(format string, args ...any) error {
		return &CorruptError{File: s.path, Reason: fmt.Sprintf(format, args...)}
	}
	if s.size != size || s.size < segmentHead+segmentTail {
		// Segments are reserved whole, so a shorter one was cut, perhaps right behind a
		// frame, where nothing else would show it.
		return damaged("the file has %d bytes, it was made with %d", size, s.size)
	}
	if name != segmentName(s.seq) || s.first == 0 {
		return damaged("the file was made as %s", segmentName(s.seq))
	}
	if len(l.segs) == 0 {
		return nil
	}
	prev := l.segs[len(l.segs)-1]
	if s.seq != prev.seq+1 {
		return damaged("it follows %s: the files between are missing", segmentName(prev.seq))
	}
	// Behind an installed snapshot a log begins anew, wherever the old one ended.
	if s.chain != l.chain || s.first != l.index.last+1 && !s.fresh {
		return damaged("it does not go on where %s ends", segmentName(prev.seq))
	}
	return nil
}

// take applies one verified payload. The reason is not empty if it cannot be.
func (l *Log) take(payload []byte, place point) (reason string) {
	r, ok := parseRecord(payload)
	if !ok {
		return "a frame holds no record"
	}
	if r.has&hasHardState != 0 {
		l.hard = r.hard
	}
	if r.has&hasMarker != 0 {
		l.mark = marker{r.mark.index, r.mark.term, append([]byte(nil), r.mark.conf...)}
	}
	if r.has&hasEntries != 0 {
		place.index = r.entries.index
		if place.index == 0 || place.index > l.index.last+1 {
			return fmt.Sprintf("entry %d follows entry %d", place.index, l.index.last)
		}
		l.index.begin(place)
	}
	for {
		s := new(stored)
		if !r.entries.next(s) {
			break
		}
		s.data = append([]byte(nil), s.data...) // the segment's bytes must not stay in memory
		l.index.add(s.index, s.term)
		if s.index > l.index.base {
			l.index.keep(s.message(), l.opts.TailBytes)
		}
	}
	if !r.entries.clean() {
		return "a frame holds a broken record"
	}
	return ""
}

// connect checks what no frame shows alone: that log, HardState and snapshot belong
// together.
func (l *Log) connect() error {
	first, last := l.segs[0], l.segs[len(l.segs)-1]
	x := &l.index
	if l.mark.index < x.base {
		return &CorruptError{File: first.path, Reason: fmt.Sprintf("the log begins at entry %d, the snapshot ends at %d: files between are missing", x.base+1, l.mark.index)}
	}
	end := func(format string, args ...any) error {
		return &CorruptError{File: last.path, Offset: last.end, Reason: fmt.Sprintf(format, args...)}
	}
	if term, err := x.term(l.mark.index); x.last < l.mark.index || err != nil || term != l.mark.term {
		return end("the log ends at entry %d, its snapshot is of entry %d in term %d", x.last, l.mark.index, l.mark.term)
	}
	if l.hard.commit > x.last {
		return end("the log ends at entry %d, %d are committed", x.last, l.hard.commit)
	}
	// A commit index that came alone may have been lost, but a snapshot holds only what
	// was committed, and raft refuses to start behind its own snapshot.
	l.hard.commit = max(l.hard.commit, l.mark.index)
	return nil
}

// dropUnfinished removes what never became part of the log. It comes before settle, whose writes need
// room where nothing is overwritten in place. An older snapshot has to stay until then: the frame that
// names the next one may not be durable yet.
func (l *Log) dropUnfinished(names []string) error {
	for _, name := range names {
		if n, ok := numbered(name, snapshotSuffix); ok && n > l.mark.index || strings.HasSuffix(name, tmpSuffix) {
			if err := l.opts.FS.Remove(l.opts.path(name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// tidy removes what else a crash left behind: files that nothing refers to.
func (l *Log) tidy(names []string) error {
	for _, name := range names {
		n, isSnapshot := numbered(name, snapshotSuffix)
		stale := isSnapshot && n < l.mark.index
		if !stale && (!strings.HasSuffix(name, spareSuffix) || l.inherit(name)) {
			continue
		}
		if err := l.opts.FS.Remove(l.opts.path(name)); err != nil {
			return err
		}
	}
	for len(l.past) > 0 { // the power went while the files before a snapshot were removed
		s := l.past[0]
		l.past = l.past[1:]
		if err := l.dispose(s); err != nil {
			return err
		}
	}
	return nil
}
