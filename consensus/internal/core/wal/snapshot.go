package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/internal/vfs"
)

// A snapshot is one file, little endian:
//
//	head    magic 8 | version 4 | bytes of conf 4 | raft id 8 | index 8 | term 8 | cluster 32 | conf | CRC32C
//	chunk   bytes 4, 1 to chunkBytes | CRC32C | data
//	footer  0 4 | CRC32C | chunks 8 | bytes of all data 8
//
// Each CRC32C of a chunk or footer is over its other fields and seeded with the one
// before it: the file is a chain like the log.
const (
	snapshotMagic  = "clattsnp"
	snapshotHead   = 72 // without conf and CRC
	snapshotSuffix = ".snap"
	snapshotTmp    = "snapshot" + tmpSuffix

	chunkBytes = 64 << 10
	chunkHead  = 8
	footer     = 24
	maxConf    = 1 << 20
)

func snapshotName(index uint64) string { return fmt.Sprintf("%016x%s", index, snapshotSuffix) }

// SaveSnapshot writes what write says as the state after entry index, under the
// configuration conf of that moment, and then records it in the log: file, sync,
// rename, sync of the directory, marker, sync. Older snapshots go. It is
// raft.ErrSnapOutOfDate unless index is above that of the newest one, and
// raft.ErrUnavailable unless the log has the entry. An error of write is returned as it
// is; a shortage is a [FullError]. Any other failed sync poisons the log. After an error
// that is not [ErrPoisoned] the log is sound, and the call can be repeated.
func (l *Log) SaveSnapshot(index uint64, conf *raftpb.ConfState, write func(io.Writer) error) error {
	l.upkeep.Lock()
	defer l.upkeep.Unlock()
	mark, old, err := l.nextMark(index, conf)
	if err != nil {
		return err
	}
	if err := l.writeSnapshot(mark, write); err != nil {
		return err
	}
	if err := l.setMark(mark); err != nil {
		// After poison the marker may be on disk or not; Open will see, and tidy up.
		if full := (*FullError)(nil); errors.As(err, &full) {
			_ = l.opts.FS.Remove(l.opts.path(snapshotName(index)))
		}
		return err
	}
	if err := l.removeSnapshot(old); err != nil {
		return fmt.Errorf("remove the snapshot before this one: %w", err)
	}
	return nil
}

// removeSnapshot removes a snapshot that the mark no longer names. Freeing a large file takes a while,
// so readers of the log are not locked out meanwhile.
func (l *Log) removeSnapshot(index uint64) error {
	l.files.Lock() // waits for whoever is between reading the old mark and opening its file
	path := l.opts.path(snapshotName(index))
	l.files.Unlock()
	return l.opts.FS.Remove(path)
}

// nextMark takes the term from the log: raft goes on behind a snapshot only if the leader's log has
// the same term there. It also returns the index of the snapshot that is to go.
func (l *Log) nextMark(index uint64, conf *raftpb.ConfState) (*marker, uint64, error) {
	if err := l.usable(); err != nil {
		return nil, 0, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if index <= l.mark.index {
		return nil, 0, raft.ErrSnapOutOfDate
	}
	term, err := l.index.term(index)
	if err != nil {
		return nil, 0, err
	}
	b, err := proto.Marshal(conf)
	return &marker{index, term, b}, l.mark.index, err
}

// setMark writes the marker, with a HardState that is not behind it. The file must be
// durable by now: a marker without its file is a log that cannot be opened.
func (l *Log) setMark(mark *marker) error {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	hard := l.hard
	// A commit index may be behind on the disk, and raft does not start behind its own snapshot.
	hard.commit = max(hard.commit, mark.index)
	if _, err := l.put(&hard, mark, nil); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hard, l.mark, l.lagging = hard, *mark, false
	return nil
}

// writeSnapshot makes the file durable under its name: a file of that name is complete,
// whenever the power goes.
func (l *Log) writeSnapshot(mark *marker, write func(io.Writer) error) error {
	tmp, path := l.opts.path(snapshotTmp), l.opts.path(snapshotName(mark.index))
	err := l.fillSnapshot(tmp, mark, write)
	if err == nil {
		err = l.opts.FS.Rename(tmp, path)
	}
	if err != nil {
		_ = l.opts.FS.Remove(tmp) // the first error is the one that matters
		if vfs.IsShortage(err) {
			return &FullError{File: path, Err: err}
		}
		return err
	}
	if err := l.opts.FS.SyncDir(l.opts.Dir); err != nil {
		return l.poison("sync", l.opts.Dir, err)
	}
	return nil
}

// snapshotFile is a snapshot that is being written.
type snapshotFile struct {
	vfs.File
	log  *Log
	path string
}

// Sync poisons the log if the disk has lost a write. After a shortage it is enough that the file is
// discarded.
func (f snapshotFile) Sync() error {
	err := f.File.Sync()
	if err != nil && !vfs.IsShortage(err) {
		return f.log.poison("sync", f.path, err)
	}
	return err
}

// fillSnapshot writes under a temporary name, so that whatever an error or a loss of power
// leaves of it never counts.
func (l *Log) fillSnapshot(tmp string, mark *marker, write func(io.Writer) error) (err error) {
	file, err := l.opts.FS.Create(tmp)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	file = snapshotFile{file, l, tmp}
	head := mark.appendHead(nil, &l.opts)
	w := newSnapshotWriter(file, head, l.opts.ChunkBytes)
	if err := write(w); err != nil {
		return err
	}
	if err := w.finish(); err != nil {
		return err
	}
	return file.Sync()
}

// appendHead has one form for one marker: a reader makes the head that it
// expects and compares all of it.
func (m *marker) appendHead(b []byte, o *Options) []byte {
	at := len(b)
	b = append(b, snapshotMagic...)
	b = binary.LittleEndian.AppendUint32(b, formatVersion)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(m.conf)))
	b = binary.LittleEndian.AppendUint64(b, o.RaftID)
	b = binary.LittleEndian.AppendUint64(b, m.index)
	b = binary.LittleEndian.AppendUint64(b, m.term)
	b = append(b, o.Cluster[:]...)
	b = append(b, m.conf...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[at:], castagnoli))
}

// snapshotWriter cuts a stream into chunks. buf holds what is not yet in the file, and
// in it the chunk that is being filled begins at start.
type snapshotWriter struct {
	file   vfs.File
	chunk  int   // bytes of a whole one
	off    int64 // where buf goes in the file
	synced int64
	buf    []byte
	start  int
	sum    uint32 // the chain behind the last chunk
	chunks uint64
	total  uint64
	err    error
}

func newSnapshotWriter(file vfs.File, head []byte, chunk int) *snapshotWriter {
	w := &snapshotWriter{file: file, chunk: chunk, buf: head, sum: binary.LittleEndian.Uint32(head[len(head)-4:])}
	w.begin()
	return w
}

// begin leaves room for the head of the next chunk.
func (w *snapshotWriter) begin() {
	w.start = len(w.buf)
	w.buf = append(w.buf, zeros[:chunkHead]...)
}

// Write fills chunks. After an error it writes nothing more.
func (w *snapshotWriter) Write(p []byte) (n int, err error) {
	for len(p) > 0 && w.err == nil {
		k := min(len(p), w.chunk-(len(w.buf)-w.start-chunkHead))
		w.buf = append(w.buf, p[:k]...)
		p, n = p[k:], n+k
		if len(w.buf)-w.start-chunkHead == w.chunk {
			w.flush()
		}
	}
	return n, w.err
}

// flush completes the chunk and writes the buffer.
func (w *snapshotWriter) flush() {
	chunk := w.buf[w.start:]
	binary.LittleEndian.PutUint32(chunk, uint32(len(chunk)-chunkHead))
	w.sum = chunkSum(w.sum, chunk[:4], chunk[chunkHead:])
	binary.LittleEndian.PutUint32(chunk[4:], w.sum)
	w.chunks++
	w.total += uint64(len(chunk) - chunkHead)
	w.write()
	w.begin()
}

// write brings the buffer to the file, unless an earlier write failed.
func (w *snapshotWriter) write() {
	if w.err == nil {
		_, w.err = w.file.WriteAt(w.buf, w.off)
		w.off += int64(len(w.buf))
	}
	if w.err == nil && w.off-w.synced >= syncBytes {
		w.err, w.synced = w.file.Sync(), w.off
	}
	w.buf = w.buf[:0]
}

// finish writes the footer, without which the file is cut short.
func (w *snapshotWriter) finish() error {
	if len(w.buf)-w.start > chunkHead {
		w.flush()
	}
	f := w.buf[w.start:]
	f = binary.LittleEndian.AppendUint64(f, w.chunks)
	f = binary.LittleEndian.AppendUint64(f, w.total)
	binary.LittleEndian.PutUint32(f[4:], chunkSum(w.sum, f[:4], f[chunkHead:]))
	w.buf = append(w.buf[:w.start], f...)
	w.write()
	return w.err
}

// chunkSum covers the size too: a footer must not pass for a chunk, or a chunk for one.
func chunkSum(seed uint32, size, data []byte) uint32 {
	return crc32.Update(crc32.Update(seed, castagnoli, size), castagnoli, data)
}

// OpenSnapshot returns the newest snapshot. The reader verifies as it goes: it returns
// io.EOF only if the footer was there and right, else a [CorruptError]; until then the
// caller must not use what it read. The first snapshot of a log has no bytes. A
// snapshot that is replaced meanwhile can be read to its end.
func (l *Log) OpenSnapshot() (*raftpb.SnapshotMetadata, *SnapshotReader, error) {
	l.files.RLock()
	defer l.files.RUnlock()
	l.mu.Lock()
	mark, closed := l.mark, l.closed
	l.mu.Unlock()
	if closed {
		return nil, nil, ErrClosed
	}
	meta, err := mark.metadata()
	if err != nil {
		return nil, nil, err
	}
	r, err := l.opts.openSnapshot(&mark)
	if err != nil {
		return nil, nil, err
	}
	r.meta = meta
	return meta, r, nil
}

// verifySnapshot reads the snapshot that the log names.
func (l *Log) verifySnapshot() error {
	r, err := l.opts.openSnapshot(&l.mark)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r)
	return errors.Join(err, r.Close())
}
