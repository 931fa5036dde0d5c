//go:build !linux

package vfs

import "errors"

// Sync is the strongest that package os has: on macOS F_FULLFSYNC.
func (f osFile) Sync() error { return f.File.Sync() }

// Preallocate writes zeros.
func (f osFile) Preallocate(bytes int64) error { return f.fill(bytes) }

// ReadDisk is not supported outside Linux.
func (osFile) ReadDisk([]byte, int64) (int, error) { return 0, errors.ErrUnsupported }

// Uncache does nothing outside Linux.
func (osFile) Uncache() {}
