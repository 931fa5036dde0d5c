package vfs

import (
	"errors"
	"slices"
	"syscall"
)

// shortages are the errors, other than a full disk, by which a system says that it lacks a resource.
var shortages = append([]error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOBUFS, syscall.EAGAIN}, nativeShortages...)

// IsShortage reports whether err says that the process or the machine has run out of something that
// can become free again: disk space, quota, file descriptors, memory or buffers.
func IsShortage(err error) bool {
	return err != nil && (IsFull(err) || slices.ContainsFunc(shortages, func(s error) bool { return errors.Is(err, s) }))
}

// Retrying returns a file system that repeats an operation which fails with a shortage, so that to
// its caller the shortage is a slow disk. It calls wait before each repetition, with the number
// of repetitions so far, and returns the error if wait returns false.
//
// Two errors are returned at once. One is a full disk at an operation that takes space, because the
// caller may have space to free. The other is any error of [File.Sync], because a second sync could
// succeed without the bytes that the first one lost.
func Retrying(fsys FS, wait func(err error, retries int) bool) FS {
	return retryFS{fsys, wait}
}

// retrier is the wait function of [Retrying].
type retrier func(error, int) bool

// repeat reports whether to repeat an operation that ended with err. One that takes space is not
// repeated on a full disk.
func (wait retrier) repeat(err error, retries int, grows bool) bool {
	return IsShortage(err) && (!grows || !IsFull(err)) && wait(err, retries)
}

// The values of grows.
const takesSpace, takesNoSpace = true, false

// retried repeats op during a shortage.
func retried[T any](wait retrier, grows bool, op func() (T, error)) (T, error) {
	for retries := 0; ; retries++ {
		if result, err := op(); !wait.repeat(err, retries, grows) {
			return result, err
		}
	}
}

// do is retried for an operation without a result.
func (wait retrier) do(grows bool, op func() error) error {
	_, err := retried(wait, grows, func() (struct{}, error) { return struct{}{}, op() })
	return err
}

// retryFS leaves Lock as it is, which must not wait.
type retryFS struct {
	FS
	wait retrier
}

func (r retryFS) file(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return retryFile{f, r.wait}, nil
}

func (r retryFS) Create(name string) (File, error) {
	return r.file(retried(r.wait, takesSpace, func() (File, error) { return r.FS.Create(name) }))
}

func (r retryFS) Open(name string) (File, error) {
	return r.file(retried(r.wait, takesNoSpace, func() (File, error) { return r.FS.Open(name) }))
}

func (r retryFS) openToRead(name string) (File, error) {
	return r.file(retried(r.wait, takesNoSpace, func() (File, error) { return OpenToRead(r.FS, name) }))
}

func (r retryFS) Rename(from, to string) error {
	return r.wait.do(takesSpace, func() error { return r.FS.Rename(from, to) })
}

func (r retryFS) Remove(name string) error {
	return r.wait.do(takesNoSpace, func() error { return r.FS.Remove(name) })
}

func (r retryFS) List(dir string) ([]string, error) {
	return retried(r.wait, takesNoSpace, func() ([]string, error) { return r.FS.List(dir) })
}

func (r retryFS) MkdirAll(dir string) error {
	return r.wait.do(takesSpace, func() error { return r.FS.MkdirAll(dir) })
}

// SyncDir needs a descriptor. Unlike the bytes of a file, names are not dropped by a sync that fails.
func (r retryFS) SyncDir(dir string) error {
	return r.wait.do(takesNoSpace, func() error { return r.FS.SyncDir(dir) })
}

func (r retryFS) Stat(name string) (Info, error) {
	return retried(r.wait, takesNoSpace, func() (Info, error) { return r.FS.Stat(name) })
}

// retryFile leaves Sync, ReadDisk, Uncache and Close as they are.
type retryFile struct {
	File
	wait retrier
}

func (f retryFile) ReadAt(b []byte, off int64) (int, error) {
	return retried(f.wait, takesNoSpace, func() (int, error) { return f.File.ReadAt(b, off) })
}

func (f retryFile) WriteAt(b []byte, off int64) (int, error) {
	return retried(f.wait, takesSpace, func() (int, error) { return f.File.WriteAt(b, off) })
}

func (f retryFile) Truncate(bytes int64) error {
	return f.wait.do(takesSpace, func() error { return f.File.Truncate(bytes) })
}

func (f retryFile) Preallocate(bytes int64) error {
	return f.wait.do(takesSpace, func() error { return f.File.Preallocate(bytes) })
}

func (f retryFile) Size() (int64, error) { return retried(f.wait, takesNoSpace, f.File.Size) }
