// Package spool holds a backup on its way to the store, on disk where that is safe and otherwise in memory.
//
// A backup matters most when the disk is full, slow or failing, so writing one never waits for the disk.
// A [File] is written to memory, and a goroutine moves its blocks to a temporary file for as long as that works.
// The file has no name, so a crash leaves nothing behind. The backup stays in memory in these cases:
//
//   - The state has at most 8 MiB.
//   - The node has no data directory, or its file system is in memory or lacks O_TMPFILE.
//   - The disk is too slow or fails. If it does not return the file, that attempt fails with an error in
//     the log, and the next hour's backups stay in memory.
//   - An earlier upload has never returned, and still holds its file.
//   - Less than twice the state plus 256 MiB would stay free for the log and its snapshots. The free space
//     is watched for as long as the file exists, and a warning is logged when the file is given up.
package spool

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	blockBytes   = 256 << 10
	allBlocks    = math.MaxInt
	cachedBlocks = 8 // a store may read several parts at once, each in small pieces
	readTimeout  = 2 * time.Second
)

// ErrUnreadable says that the disk has not returned in time what was written to it. The next files stay in memory.
var ErrUnreadable = errors.New("the temporary file in the data directory cannot be read")

var errHung = fmt.Errorf("no answer within %v", readTimeout)

// File is written by one goroutine, and can then be read by many.
type File struct {
	sum    hash.Hash
	grown  chan struct{} // a block has become full
	closed chan struct{}
	hung   atomic.Bool // a read of the disk was abandoned

	// These are set before the first block moves.
	disk   io.ReaderAt // has the blocks without data
	failed func(error) // reports an error of disk

	mu       sync.Mutex // guards what follows; it is never held during I/O
	blocks   []block    // all but the last have blockBytes
	size     int64
	first    int // the blocks before it were dropped
	unwanted int // those before it are to be dropped
	retained int
	cache    []cached // the blocks that were last read from disk
}

type block struct {
	data []byte // nil while it is on disk
	crc  uint32 // of a block on disk
}

type cached struct {
	index int
	data  []byte
}

// New returns an empty file in memory; see [Dir.Offload]. The caller must close it.
func New() *File {
	return &File{sum: sha256.New(), grown: make(chan struct{}, 1), closed: make(chan struct{})}
}

// Write never fails.
func (f *File) Write(p []byte) (int, error) {
	f.sum.Write(p)
	f.mu.Lock()
	defer f.mu.Unlock()
	for rest := p; len(rest) > 0; {
		if f.size%blockBytes == 0 {
			f.blocks = append(f.blocks, block{data: make([]byte, 0, min(f.size, blockBytes))})
			select {
			case f.grown <- struct{}{}:
			default:
			}
		}
		last := &f.blocks[len(f.blocks)-1]
		n := min(len(rest), blockBytes-len(last.data))
		last.data = append(last.data, rest[:n]...)
		f.size += int64(n)
		rest = rest[n:]
	}
	return len(p), nil
}

// Size returns the number of bytes that were written.
func (f *File) Size() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.size
}

// Sum returns the SHA-256 of the bytes as they were written.
func (f *File) Sum() []byte { return f.sum.Sum(nil) }

// ReadAt returns the bytes that were written, or an error.
func (f *File) ReadAt(p []byte, offset int64) (n int, err error) {
	for size := f.Size(); n < len(p); {
		at := offset + int64(n)
		if at >= size {
			return n, io.EOF
		}
		data, err := f.read(int(at / blockBytes))
		if err != nil {
			return n, err
		}
		n += copy(p[n:], data[at%blockBytes:])
	}
	return n, nil
}

// read returns the bytes of a block.
func (f *File) read(i int) ([]byte, error) {
	b, err := f.lookUp(i)
	if err != nil || b.data != nil {
		return b.data, err
	}
	data, err := f.readDisk(i)
	if err == nil && crc32.ChecksumIEEE(data) != b.crc {
		err = errors.New("checksum mismatch")
	}
	if err != nil {
		// The disk is not at fault if its file was given up meanwhile.
		if b, err := f.lookUp(i); err != nil || b.data != nil {
			return b.data, err
		}
		f.failed(err)
		return nil, fmt.Errorf("%w: %s", ErrUnreadable, err.Error()) // an io.EOF must not look like the end of f
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.cache) == cachedBlocks {
		f.cache = slices.Delete(f.cache, 0, 1)
	}
	f.cache = append(f.cache, cached{i, data})
	return data, nil
}

// readDisk gives up on a disk that hangs. A system call cannot be interrupted, so it is abandoned.
func (f *File) readDisk(i int) ([]byte, error) {
	if f.hung.Load() {
		return nil, errHung
	}
	data, done := make([]byte, blockBytes), make(chan error, 1)
	go func() {
		_, err := f.disk.ReadAt(data, int64(i)*blockBytes)
		done <- err
	}()
	select {
	case err := <-done:
		return data, err
	case <-time.After(readTimeout):
		f.hung.Store(true)
		return nil, errHung
	}
}

// lookUp returns a block, with its data if that is in memory.
func (f *File) lookUp(i int) (block, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i < f.first {
		return block{}, fs.ErrClosed
	}
	for _, c := range f.cache {
		if c.index == i {
			return block{data: c.data}, nil
		}
	}
	return f.blocks[i], nil
}

// replace changes where a block is, unless it was dropped.
func (f *File) replace(i int, b block) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i >= f.first {
		f.blocks[i] = b
	}
}

// Retain keeps the file whole until [File.Release], despite Drain and Close. It returns false if it is too late for that.
func (f *File) Retain() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.unwanted > 0 {
		return false
	}
	f.retained++
	return true
}

// Release undoes one Retain.
func (f *File) Release() {
	f.mu.Lock()
	f.retained--
	f.mu.Unlock()
	f.dropBefore(0)
}

// dropBefore frees the first n blocks, as soon as the file is not retained.
func (f *File) dropBefore(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unwanted = max(f.unwanted, n)
	if f.retained > 0 || f.first == f.unwanted {
		return
	}
	clear(f.blocks[f.first:min(f.unwanted, len(f.blocks))])
	f.first = f.unwanted
	if f.first == allBlocks {
		close(f.closed)
	}
}

// Drain returns a reader that drops each block once it is read, so that a backup and its decoded state
// are not in memory together.
func (f *File) Drain() io.Reader { return io.NewSectionReader(draining{f}, 0, f.Size()) }

type draining struct{ *File }

func (d draining) ReadAt(p []byte, offset int64) (int, error) {
	d.dropBefore(int(offset / blockBytes))
	return d.File.ReadAt(p, offset)
}

// Close frees the memory, and in the background the disk space. Later reads fail.
func (f *File) Close() { f.dropBefore(allBlocks) }
