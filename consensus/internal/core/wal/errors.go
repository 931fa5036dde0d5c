package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/clatter-go/clatter/internal/vfs"
)

var (
	// ErrNotFound means that the directory holds no log. A voter that has spoken
	// before must not make a new one under the same raft id.
	ErrNotFound = errors.New("there is no log")
	// ErrPoisoned means that a write or a sync failed since the log was opened, so
	// nothing more is acknowledged. Close it and open it again: that verifies the disk.
	ErrPoisoned = errors.New("the log takes no more writes after a disk error")
	// ErrForeign means that the files belong to another raft id or another cluster.
	ErrForeign = errors.New("the log is another replica's")
	// ErrClosed means that the log was closed.
	ErrClosed = errors.New("the log is closed")
	// ErrInvalid means that the caller broke a rule of raft; nothing was written.
	ErrInvalid = errors.New("invalid append")
)

// CorruptError reports bytes on disk that are not those that were written. Nothing was
// repaired or removed. A replica whose log is damaged must not vote again under its
// raft id.
type CorruptError struct {
	File   string // path
	Offset int64
	Reason string
}

// Error names the file, the place and what to do. Whether the directory may be given up
// depends on the other voters, which the log does not know.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("%s is damaged at byte %d: %s: keep the directory, check its disk and mount, and run 'clatter doctor' before you replace this node", e.File, e.Offset, e.Reason)
}

// FullError reports that the next segment, frame or snapshot has met a shortage, usually of disk
// space. Nothing has changed, and the same call succeeds once the shortage is over.
type FullError struct {
	File  string // that was to be made
	Bytes int64  // that it needs; 0 if unknown
	Err   error  // of the operating system
}

// Error says what is needed.
func (e *FullError) Error() string {
	size := ""
	if e.Bytes > 0 {
		size = fmt.Sprintf(" (%d bytes)", e.Bytes)
	}
	if !vfs.IsFull(e.Err) {
		return fmt.Sprintf("write %s%s: %v", e.File, size, e.Err)
	}
	return fmt.Sprintf("no room for %s%s: %v: the log goes on once there is", e.File, size, e.Err)
}

// Unwrap returns the error of the operating system.
func (e *FullError) Unwrap() error { return e.Err }

// withoutOldName removes a segment's former name from an error. An open file keeps the name under which
// it was created or recycled, although that no longer exists. path is the present name.
func withoutOldName(err error, path string) error {
	e, ok := err.(*fs.PathError)
	if ok && (filepath.Base(e.Path) == segmentTmp || filepath.Ext(e.Path) == spareSuffix || isSegment(e.Path)) {
		return namelessError{&fs.PathError{Op: e.Op, Path: path, Err: e.Err}}
	}
	return err
}

// namelessError leaves the path out of its text, because the error that wraps it names the file.
// Callers still find the *fs.PathError.
type namelessError struct{ cause *fs.PathError }

func (e namelessError) Error() string { return e.cause.Op + ": " + e.cause.Err.Error() }

func (e namelessError) Unwrap() error { return e.cause }
