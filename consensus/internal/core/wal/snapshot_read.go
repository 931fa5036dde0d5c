package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"sort"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/clatter-go/clatter/internal/vfs"
)

// SnapshotReader reads the body of a snapshot and hands out only bytes that have been
// verified. It is for one goroutine. Its file stays readable when a newer snapshot takes
// its place meanwhile.
type SnapshotReader struct {
	meta *raftpb.SnapshotMetadata
	file vfs.File
	path string
	size int64
	bookmark
	buf   []byte // for one chunk
	ready []byte // of it: verified, not yet handed out
	err   error  // what Read returns once ready is empty

	marks []bookmark // the first chunk, and one every markStride bytes as far as it has read
}

// bookmark is where a chunk begins, with all that is needed to go on from there.
type bookmark struct {
	off    int64
	sum    uint32 // the chain before it
	chunks uint64 // before it
	total  uint64 // bytes of the body before it
}

const markStride = 4 << 20 // about so much is read in vain, at most, to find a byte again

// openSnapshot opens the file that mark names and verifies its head.
func (o *Options) openSnapshot(mark *marker) (*SnapshotReader, error) {
	return o.openSnapshotFile(snapshotName(mark.index), mark)
}

// openSnapshotFile takes a missing file for damage. The log never names a snapshot before its file
// is durable, so somebody has removed it.
func (o *Options) openSnapshotFile(name string, mark *marker) (*SnapshotReader, error) {
	path := o.path(name)
	file, err := vfs.OpenToRead(o.FS, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &CorruptError{File: path, Reason: "the snapshot that the log begins with is missing"}
	}
	if err != nil {
		return nil, err
	}
	r := &SnapshotReader{file: file, path: path}
	if r.size, err = file.Size(); err == nil {
		err = r.head(mark, o)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return r, nil
}

// head reads the head. Whose file it is comes before whether it is the right one,
// because an operator who mixed up directories needs to hear that.
func (r *SnapshotReader) head(mark *marker, o *Options) error {
	b, err := r.take(snapshotHead)
	if err != nil {
		return err
	}
	b = bytes.Clone(b)
	if string(b[:8]) != snapshotMagic {
		return r.damaged("the file does not start as a snapshot")
	}
	conf := binary.LittleEndian.Uint32(b[12:])
	if conf > maxConf {
		return r.damaged("the head of the snapshot is broken")
	}
	rest, err := r.take(int(conf) + 4)
	if err != nil {
		return err
	}
	rest = bytes.Clone(rest)
	r.sum = binary.LittleEndian.Uint32(rest[conf:])
	if crc32.Update(crc32.Checksum(b, castagnoli), castagnoli, rest[:conf]) != r.sum {
		return r.damaged("the head of the snapshot fails its checksum")
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v != formatVersion {
		return fmt.Errorf("%s has format %d, this program knows %d: use the program that wrote it", r.path, v, formatVersion)
	}
	if err := owned(r.path, binary.LittleEndian.Uint64(b[16:]), b[40:72], o); err != nil {
		return err
	}
	// An older snapshot under this name would be a state from which the log does not go on.
	if !bytes.Equal(mark.appendHead(nil, o), append(b, rest...)) {
		return r.damaged("it is not the snapshot that the log was written with")
	}
	r.marks = []bookmark{r.bookmark}
	return nil
}

// rewind goes back to the first byte of the body.
func (r *SnapshotReader) rewind() { r.turnTo(r.marks[0]) }

func (r *SnapshotReader) turnTo(b bookmark) { r.bookmark, r.ready, r.err = b, nil, nil }

// SeekTo goes to a byte of the body. What lies before it is read and verified only where this
// reader has not done that yet: somebody may wait for the first byte behind it.
func (r *SnapshotReader) SeekTo(at int64) error {
	n := sort.Search(len(r.marks), func(k int) bool { return r.marks[k].total > uint64(at) })
	r.turnTo(r.marks[max(n, 1)-1])
	if _, err := io.CopyN(io.Discard, r, at-int64(r.total)); err != nil {
		return fmt.Errorf("seek to %d in %s: %w", at, r.path, err)
	}
	return nil
}

// Bytes returns how long the body says it is. Only io.EOF proves it.
func (r *SnapshotReader) Bytes() (int64, error) {
	var b [8]byte
	if r.size < r.marks[0].off+footer {
		return 0, r.damaged("the snapshot is cut short")
	}
	if _, err := r.file.ReadAt(b[:], r.size-8); err != nil {
		return 0, fmt.Errorf("read %s at %d: %w", r.path, r.size-8, err)
	}
	// Or it would ask for memory that nothing fills.
	if n := binary.LittleEndian.Uint64(b[:]); n < uint64(r.size) {
		return int64(n), nil
	}
	return 0, r.damaged("the footer counts more bytes than there are")
}

// ReadAll returns the whole body, verified, in memory of just its size.
func (r *SnapshotReader) ReadAll() ([]byte, error) {
	n, err := r.Bytes()
	if err != nil {
		return nil, err
	}
	b := make([]byte, n+1) // one more, so that the last read meets the footer
	k, err := io.ReadFull(r, b)
	if !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, r.damaged("the footer counts other bytes"))
	}
	return b[:k:k], nil
}

// take reads the next n bytes, valid until the next call.
func (r *SnapshotReader) take(n int) ([]byte, error) {
	if int64(n) > r.size-r.off {
		return nil, r.damaged("the snapshot is cut short")
	}
	if cap(r.buf) < n {
		r.buf = make([]byte, n)
	}
	b := r.buf[:n]
	if k, err := r.file.ReadAt(b, r.off); k < n {
		return nil, fmt.Errorf("read %s at %d: %w", r.path, r.off, err)
	}
	r.off += int64(n)
	return b, nil
}

// Read hands out the body.
func (r *SnapshotReader) Read(p []byte) (int, error) {
	for len(r.ready) == 0 && r.err == nil {
		r.err = r.chunk()
	}
	if len(r.ready) == 0 {
		return 0, r.err
	}
	n := copy(p, r.ready)
	r.ready = r.ready[n:]
	return n, nil
}

// chunk verifies the next chunk, or the footer and the end, which is io.EOF.
func (r *SnapshotReader) chunk() error {
	if r.total >= r.marks[len(r.marks)-1].total+markStride {
		r.marks = append(r.marks, r.bookmark)
	}
	b, err := r.take(chunkHead)
	if err != nil {
		return err
	}
	n, sum := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:])
	if n > chunkBytes { // before memory is made for it
		return r.damaged("a chunk is longer than any")
	}
	size := binary.LittleEndian.AppendUint32(nil, n)
	data := int(n)
	// No chunk is empty: this is the footer.
	if n == 0 {
		data = footer - chunkHead
	}
	if b, err = r.take(data); err != nil {
		return err
	}
	if r.sum = chunkSum(r.sum, size, b); r.sum != sum {
		return r.damaged("a chunk fails its checksum")
	}
	if n > 0 {
		r.chunks++
		r.total += uint64(n)
		r.ready = b
		return nil
	}
	if binary.LittleEndian.Uint64(b) != r.chunks || binary.LittleEndian.Uint64(b[8:]) != r.total || r.off != r.size {
		return r.damaged("the footer counts other chunks")
	}
	return io.EOF
}

func (r *SnapshotReader) damaged(reason string) error {
	return &CorruptError{File: r.path, Offset: r.off, Reason: reason}
}

// Close closes the file.
func (r *SnapshotReader) Close() error { return r.file.Close() }
