package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/clatter-go/clatter/internal/vfs"
)

// backupWriter shows the progress of a backup that is being written.
type backupWriter struct {
	out      io.Writer
	progress *progressBar
	counter  io.Writer // nil before the first line
}

func (w *backupWriter) Write(b []byte) (int, error) {
	if w.counter == nil {
		var head struct{ Bytes int64 }
		_ = json.Unmarshal(b[max(bytes.IndexByte(b, '{'), 0):], &head) // without a size there is no bar
		w.progress.begin("Writing")
		w.counter = w.progress.counter(head.Bytes)
	}
	return io.MultiWriter(w.out, w.counter).Write(b)
}

// writeBackupFile calls write, and only if that succeeds gives the result the name path. It returns
// the size of the file. Problems with path are reported before write is called.
func (a *app) writeBackupFile(path string, replace bool, write func(*backupWriter) error) (size int64, err error) {
	w := &backupWriter{progress: a.newProgress()}
	defer w.progress.end()

	if path == "-" {
		w.out = a.stdout
		if isTerminal(a.stdout) {
			return 0, usageErrorf("standard output is a terminal, and a backup is binary: give a file name")
		}
		return 0, write(w)
	}

	if path, err = backupTarget(path, replace); err != nil {
		return 0, err
	}
	temp, err := os.CreateTemp(filepath.Dir(path), ".clatter-partial-*") // mode 0600
	if errors.Is(err, fs.ErrNotExist) {
		return 0, withExit(exitNotFound, fmt.Errorf("cannot write %s: the directory %s does not exist", path, filepath.Dir(path)))
	}
	if err != nil {
		return 0, fmt.Errorf("cannot write to the directory of %s: %w", path, errors.Unwrap(err))
	}
	defer func() { _ = os.Remove(temp.Name()) }()

	if strings.EqualFold(filepath.Ext(path), ".gz") {
		compressor := gzip.NewWriter(temp)
		w.out = compressor
		if err = write(w); err == nil {
			err = compressor.Close()
		}
	} else {
		w.out = temp
		err = write(w)
	}

	if err == nil {
		size, err = temp.Seek(0, io.SeekCurrent)
		err = errors.Join(err, temp.Sync())
	}
	if err := errors.Join(err, temp.Close()); err != nil {
		return 0, err
	}

	if err := publishFile(temp.Name(), path, replace); err != nil {
		return 0, err
	}
	// The backup is complete and has its name, so this failure is only a warning.
	if err := vfs.OS().SyncDir(filepath.Dir(path)); err != nil {
		w.progress.end()
		a.warn("%s may not survive a power loss: %v", path, err)
	}
	return size, nil
}

// backupTarget checks that a backup may be saved as path, and follows a symbolic link.
func backupTarget(path string, replace bool) (string, error) {
	if path == "" || os.IsPathSeparator(path[len(path)-1]) {
		return "", usageErrorf("%q is not a file name", path)
	}
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return path, nil
	}
	switch stat, err := os.Stat(path); {
	case err != nil:
		return "", err
	case !stat.Mode().IsRegular():
		return "", usageErrorf(`%s is not a regular file: give a file name, or "-" for standard output`, path)
	case !replace:
		return "", fileExistsError(path)
	}
	return filepath.EvalSymlinks(path)
}

func fileExistsError(path string) error {
	return withExit(exitConflict, fmt.Errorf("%s exists: choose another name, or add --force to replace it", path))
}

// publishFile gives a complete file its name in one step.
func publishFile(temp, path string, replace bool) error {
	if !replace {
		// Unlike a rename, a link fails if the name was taken in the meantime.
		if os.Link(temp, path) == nil {
			return nil
		}
		if _, err := os.Lstat(path); err == nil {
			return fileExistsError(path)
		}
		// The file system has no hard links.
	}
	return os.Rename(temp, path)
}
