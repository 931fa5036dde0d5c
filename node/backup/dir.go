package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node/backup/internal/dirsync"
)

// Dir is a [Store] in a directory that all nodes share, such as a Compose volume or a network mount.
// The directory must exist, so that a missing mount is not taken for an empty store. Files get mode 0600,
// or on Windows the permissions of the directory. If its file system cannot sync directories, the node logs a warning.
type Dir string

var _ ConditionalStore = Dir("")

const (
	partialPrefix = ".partial-"
	partialLife   = 24 * time.Hour // after which the writer of a partial file is taken to have crashed
)

// path checks that the store exists, and returns the path of a name in it.
func (d Dir) path(name string) (string, error) {
	local, err := filepath.Localize(name)
	if err != nil {
		return "", fmt.Errorf("object %q: %w", name, err)
	}
	if _, err := os.Stat(string(d)); errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("the directory %q does not exist: check the path and the mount, or create it for a new cluster", string(d))
	} else if err != nil {
		return "", err
	}
	return filepath.Join(string(d), local), nil
}

// Put writes a temporary file, syncs it and renames it.
func (d Dir) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if runtime.GOOS == "windows" {
		return d.write(ctx, name, r, size, pastReaders(ctx, os.Rename))
	}
	return d.write(ctx, name, r, size, os.Rename)
}

// pastReaders returns a function that repeats a rename for about a second. Windows refuses to replace a file
// while another process reads it, as followers do with the claim.
func pastReaders(ctx context.Context, rename func(from, to string) error) func(from, to string) error {
	return func(from, to string) error {
		retry := wait.Backoff{First: time.Millisecond, Max: time.Second}
		for {
			err := rename(from, to)
			inUse := errors.Is(err, fs.ErrPermission) || vfs.IsShortage(err)
			if !inUse || retry.Peek() == retry.Max || !retry.Sleep(ctx) {
				return err
			}
		}
	}
}

// PutIfAbsent writes a temporary file, syncs it and links it to its name. On a file system without hard
// links, it creates the file exclusively and then fills it.
func (d Dir) PutIfAbsent(ctx context.Context, name string, r io.Reader, size int64) error {
	return d.write(ctx, name, r, size, exclusively(os.Link))
}

// exclusively returns a function that publishes a file under a name that must not exist.
func exclusively(link func(from, to string) error) func(from, to string) error {
	return func(from, to string) error {
		// File systems differ in the error with which they refuse hard links.
		if err := link(from, to); err == nil || errors.Is(err, fs.ErrExist) {
			return err
		}
		source, err := os.Open(from)
		if err != nil {
			return err
		}
		defer func() { _ = source.Close() }()
		f, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, source)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return errors.Join(err, os.Remove(to))
		}
		return nil
	}
}

// write fills and syncs a temporary file, to which publish then gives the path of name.
func (d Dir) write(ctx context.Context, name string, r io.Reader, size int64, publish func(from, to string) error) error {
	path, err := d.path(name)
	if err != nil {
		return err
	}
	folder := filepath.Dir(path)
	if err = os.Mkdir(folder, 0o700); err == nil {
		err = dirsync.Sync(ctx, string(d))
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	f, err := os.CreateTemp(folder, partialPrefix)
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }()
	_, err = io.CopyN(f, r, size)
	if err := errors.Join(err, f.Sync(), f.Close(), ctx.Err()); err != nil {
		return err
	}
	if err := publish(f.Name(), path); err != nil {
		return err
	}
	return dirsync.Sync(ctx, folder)
}

// Get opens a file.
func (d Dir) Get(_ context.Context, name string) (io.ReadCloser, error) {
	path, err := d.path(name)
	if err != nil {
		return nil, err
	}
	return os.Open(path)
}

// List returns the files of a folder. It removes partial files that are more than a day old.
func (d Dir) List(_ context.Context, folder string) ([]Object, error) {
	path, err := d.path(folder)
	if err != nil {
		return nil, err
	}
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) { // a dangling link is an error below
		return nil, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	var all []Object
	for _, e := range entries {
		file := filepath.Join(path, e.Name())
		switch info, err := os.Stat(file); {
		case errors.Is(err, fs.ErrNotExist) && e.Type().IsRegular(): // deleted meanwhile
		case err != nil:
			return nil, err
		case info.Mode().Type()&^fs.ModeIrregular != 0: // Go calls the files of OneDrive irregular
		case !strings.HasPrefix(e.Name(), partialPrefix):
			all = append(all, Object{Name: folder + "/" + e.Name(), Size: info.Size()})
		case time.Since(info.ModTime()) > partialLife:
			_ = os.Remove(file) // the next List tries again
		}
	}
	return all, nil
}

// Delete removes a file.
func (d Dir) Delete(_ context.Context, name string) error {
	path, err := d.path(name)
	if err != nil {
		return err
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
