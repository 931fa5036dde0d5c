//go:build unix

package vfs

import (
	"io/fs"
	"os"
	"syscall"
)

// cautiousOpen keeps open from blocking on a pipe, or adopting a terminal, that has replaced a file
// since it was checked. Regular files ignore both flags.
const cautiousOpen = syscall.O_NONBLOCK | syscall.O_NOCTTY

func hardLinks(_ *os.File, info fs.FileInfo) (uint64, error) {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return uint64(stat.Nlink), nil // its width differs by platform
	}
	return 1, nil
}

// InUse is false: no program can keep others from opening or replacing a file.
func InUse(error) bool { return false }

func renameError(err error, _ string) error { return err }

func syncNames(dir *os.File) error { return dir.Sync() }
