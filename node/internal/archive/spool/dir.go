package spool

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/telemetry/throttle"
)

const (
	smallFile   = 8 << 20                // bytes that are not worth a temporary file
	logReserve  = 256 << 20              // bytes by which the log may grow between two snapshots of a small state
	spacePoll   = 100 * time.Millisecond // between two looks at the free space
	closeWait   = time.Second            // for a disk that may hang
	distrustFor = time.Hour              // after a failed read; the host may only have been busy

	// Freeing a large file at once can hold up every sync on its file system, those of the log included.
	freeStep  = 4 << 20
	freePause = 5 * time.Millisecond
)

// tempFile is a file without a name, so that no crash can leave it behind.
type tempFile interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Truncate(size int64) error

	// Available returns the free bytes of its file system.
	Available() (int64, error)
}

// Dir lends the space of a data directory to one [File] at a time. A nil Dir lends none.
type Dir struct {
	create   func() (tempFile, error)
	logger   *slog.Logger
	warnings throttle.Log
	inUse    chan struct{}             // a disk that hangs blocks only the goroutine that holds this
	failedAt atomic.Pointer[time.Time] // when a read has last failed
}

// NewDir returns nil if path is empty.
func NewDir(path string, logger *slog.Logger) *Dir {
	if path == "" {
		return nil
	}
	return &Dir{create: func() (tempFile, error) { return createTemp(path) }, logger: logger, inUse: make(chan struct{}, 1)}
}

// Offload moves f to the disk while it grows. f is the backup of a state of stateBytes.
//
// It leaves enough space for the next snapshot of that state and for the log up to it. If the free space
// falls below that, for whatever reason, it takes f back into memory.
func (d *Dir) Offload(f *File, stateBytes int64) {
	if d == nil || stateBytes <= smallFile || d.distrusted() {
		return
	}
	go func() {
		select {
		case d.inUse <- struct{}{}:
		case <-f.closed:
			return
		}
		defer func() { <-d.inUse }()
		err := d.hold(f, 2*stateBytes+logReserve)
		if err != nil && !errors.Is(err, errors.ErrUnsupported) && d.warnings.Allow("write", time.Hour) {
			d.logger.Warn("backups: the data directory cannot take a temporary file, so the backup is held in memory", "err", display.Error(err))
		}
	}()
}

// Wait waits until the space of a closed file is free. It gives up on a disk that hangs, because a system
// call cannot be interrupted.
func (d *Dir) Wait() {
	if d == nil {
		return
	}
	select {
	case d.inUse <- struct{}{}:
		<-d.inUse
	case <-time.After(closeWait):
	}
}

// hold keeps f in a temporary file until it is closed. After an error, f is in memory again.
func (d *Dir) hold(f *File, reserve int64) error {
	temp, err := d.create()
	if err != nil {
		return err
	}
	defer func() { _ = temp.Close() }() // nothing in it is needed any more
	f.disk, f.failed = temp, d.distrust
	moved, err := f.moveTo(temp, reserve)
	for i := moved - 1; i >= 0; i-- {
		// A block that cannot be read was dropped, or gives its reader the same error.
		if data, err := f.read(i); err == nil {
			f.replace(i, block{data: data})
		}
		if size := int64(i) * blockBytes; size%freeStep == 0 {
			_ = temp.Truncate(size) // Close frees the rest
			time.Sleep(freePause)
		}
	}
	return err
}

func (d *Dir) distrusted() bool {
	at := d.failedAt.Load()
	return at != nil && time.Since(*at) < distrustFor
}

func (d *Dir) distrust(err error) {
	d.failedAt.Store(new(time.Now()))
	if d.warnings.Allow("read", distrustFor) {
		d.logger.Error("backups: a temporary file in the data directory cannot be read, so backups are held in memory for an hour; check its disk",
			"err", display.Error(err))
	}
}

// moveTo moves the full blocks to temp, until f is closed or less than reserve would stay free. It returns their number.
func (f *File) moveTo(temp tempFile, reserve int64) (moved int, _ error) {
	poll := time.NewTicker(spacePoll)
	defer poll.Stop()
	for {
		available, err := temp.Available()
		if err != nil {
			return moved, err
		}
		if available-blockBytes < reserve {
			return moved, fmt.Errorf("the disk has %d MiB free, and %d MiB are reserved for the log and its snapshots", available>>20, reserve>>20)
		}
		if data := f.fullBlock(moved); data != nil {
			if _, err := temp.WriteAt(data, int64(moved)*blockBytes); err != nil {
				return moved, err
			}
			f.replace(moved, block{crc: crc32.ChecksumIEEE(data)})
			moved++
			continue
		}
		select {
		case <-f.grown:
		case <-poll.C:
		case <-f.closed:
			return moved, nil
		}
	}
}

// fullBlock returns nil if a block is not complete yet, or was dropped.
func (f *File) fullBlock(i int) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	if int64(i) >= f.size/blockBytes {
		return nil
	}
	return f.blocks[i].data
}
