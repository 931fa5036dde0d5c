package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// ErrIrregular means that a name in a confined directory is a symbolic link, a file with several
// hard links, a pipe, a socket or a device, or that a directory stands in the place of a file.
var ErrIrregular = errors.New("not an ordinary file or directory")

// irregularError says what was found and what to do about it.
type irregularError string

func (e irregularError) Error() string { return string(e) }
func (e irregularError) Unwrap() error { return ErrIrregular }

// Confine returns a file system that reaches only what is in dir, which must exist and may itself
// be a symbolic link. Names keep their form: they begin with dir. Below dir no link is followed,
// only regular files are opened, and no file with a second hard link is opened for writing. Such a
// name is an [ErrIrregular] error, except that Create replaces it.
//
// Only [OS] needs this; any other file system is returned as it is. The Closer releases the
// directory, and leaves open files open.
func Confine(fsys FS, dir string) (FS, io.Closer, error) {
	if _, ok := fsys.(osFS); !ok {
		return fsys, io.NopCloser(nil), nil
	}
	dir = filepath.Clean(dir)
	// OpenRoot would block on a named pipe.
	if info, err := os.Stat(dir); err != nil {
		return nil, nil, err
	} else if !info.IsDir() {
		return nil, nil, &fs.PathError{Op: "open", Path: dir, Err: syscall.ENOTDIR}
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, nil, err
	}
	return rootFS{root}, root, nil
}

// LockDir confines fsys to dir and takes the lock file of that name in it. The Closer releases both.
func LockDir(fsys FS, dir, lockName string) (FS, io.Closer, error) {
	confined, root, err := Confine(fsys, dir)
	if err != nil {
		return nil, nil, err
	}
	lock, err := confined.Lock(filepath.Join(dir, lockName))
	if err != nil {
		return nil, nil, errors.Join(err, root.Close())
	}
	return confined, lockedDir{lock, root}, nil
}

type lockedDir struct{ lock, root io.Closer }

func (d lockedDir) Close() error { return errors.Join(d.lock.Close(), d.root.Close()) }

// OpenToRead opens a file that the caller will not write. Unlike Open on a confined file system,
// it accepts further hard links, such as those of a backup tool.
func OpenToRead(fsys FS, name string) (File, error) {
	switch r := fsys.(type) {
	case rootFS:
		return asFile(r.open(name, os.O_RDONLY))
	case retryFS:
		return r.openToRead(name)
	}
	return fsys.Open(name)
}

// rootFS is a directory of the operating system. os.Root keeps every operation inside it, whatever
// another process does meanwhile. The checks here add what os.Root allows: links that stay inside,
// hard links and special files. All of them happen when a name is used, none when a file is written.
type rootFS struct{ root *os.Root }

// local returns name relative to the root, after checking the directories that lead to it.
func (r rootFS) local(op, name string) (string, error) {
	rel, err := filepath.Rel(r.root.Name(), name)
	if err != nil || !filepath.IsLocal(rel) {
		return "", &fs.PathError{Op: op, Path: name, Err: fmt.Errorf("it is outside the directory %s", r.root.Name())}
	}
	if filepath.Dir(rel) != "." {
		if _, err := r.localDir(op, filepath.Dir(name)); err != nil {
			return "", err
		}
	}
	return rel, nil
}

// localDir is local for a name that must be a directory.
func (r rootFS) localDir(op, dir string) (string, error) {
	rel, info, err := r.lstat(op, dir)
	if err == nil && !info.IsDir() {
		err = &fs.PathError{Op: op, Path: dir, Err: fmt.Errorf("%w: move it out of the data directory", syscall.ENOTDIR)}
	}
	return rel, err
}

// lstat describes a regular file or a directory, and refuses anything else.
func (r rootFS) lstat(op, name string) (rel string, info fs.FileInfo, err error) {
	if rel, err = r.local(op, name); err != nil {
		return "", nil, err
	}
	if info, err = r.root.Lstat(rel); err == nil {
		err = checkKind(info.Mode())
	}
	return rel, info, withPath(op, name, err)
}

func checkKind(mode fs.FileMode) error {
	var kind string
	switch {
	case mode.IsRegular(), mode.IsDir():
		return nil
	case mode&fs.ModeSymlink != 0:
		return irregularError("it is a symbolic link, and links in the data directory are not followed: " +
			"if it leads to this node's data, move or mount the data in its place; otherwise remove it")
	case mode&fs.ModeNamedPipe != 0:
		kind = "a named pipe"
	case mode&fs.ModeSocket != 0:
		kind = "a socket"
	case mode&fs.ModeDevice != 0:
		kind = "a device"
	default: // it may be the node's own file
		return irregularError("it is a special file, such as one that OneDrive manages: " +
			"keep it, and copy the whole data directory to a local folder that is not synchronized")
	}
	return irregularError("it is " + kind + ", not a regular file: remove it from the data directory")
}

// withPath reports an error under the full name: os.Root reports relative ones.
func withPath(op, name string, err error) error {
	if err == nil {
		return nil
	}
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err
	} else if link, ok := errors.AsType[*os.LinkError](err); ok {
		err = link.Err
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

var errReplaced = errors.New("it was replaced while it was being opened: stop whatever else changes the data directory")

// open opens an existing regular file. It looks before it opens, because opening a device can have
// effects, and again afterwards, because the name may have been replaced in between.
func (r rootFS) open(name string, access int) (*os.File, error) {
	for range 3 { // a rename by another goroutine is legitimate
		rel, seen, err := r.lstat("open", name)
		if err != nil {
			return nil, err
		}
		if seen.IsDir() {
			return nil, withPath("open", name, irregularError("it is a directory, not a regular file: move it out of the data directory"))
		}
		f, err := r.root.OpenFile(rel, access|cautiousOpen, 0)
		if err != nil {
			return nil, withPath("open", name, err)
		}
		if err = checkOpened(f, seen, access); err == nil {
			return f, nil
		}
		_ = f.Close() // nothing was written
		if !errors.Is(err, errReplaced) {
			return nil, withPath("open", name, err)
		}
	}
	return nil, withPath("open", name, errReplaced)
}

func checkOpened(f *os.File, seen fs.FileInfo, access int) error {
	info, err := f.Stat()
	switch {
	case err != nil:
		return err
	case !os.SameFile(seen, info) || !info.Mode().IsRegular():
		return errReplaced
	case access == os.O_RDONLY:
		return nil
	}
	n, err := hardLinks(f, info)
	if err == nil && n > 1 {
		err = irregularError(fmt.Sprintf("it has %d hard links, so it is shared with another name: "+
			"replace the file with a copy of itself", n))
	}
	return err
}

// openNew makes a file that does not exist. O_EXCL never follows a link.
func (r rootFS) openNew(name string) (*os.File, error) {
	rel, err := r.local("open", name)
	if err != nil {
		return nil, err
	}
	f, err := r.root.OpenFile(rel, os.O_RDWR|os.O_CREATE|os.O_EXCL, fileMode)
	return f, withPath("open", name, err)
}

func asFile(f *os.File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (r rootFS) Open(name string) (File, error) { return asFile(r.open(name, os.O_RDWR)) }

// Create replaces a link or a special file, without touching what it leads to: the caller has no use
// for the old content, and a running node should not stop over a temporary name.
func (r rootFS) Create(name string) (File, error) {
	f, err := r.open(name, os.O_RDWR)
	switch {
	case err == nil:
		if err := f.Truncate(0); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		return osFile{f}, nil
	case errors.Is(err, ErrIrregular):
		if r.Remove(name) != nil {
			return nil, err
		}
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	return asFile(r.openNew(name))
}

// Lock never replaces its file: two processes could then each lock a file of that name.
func (r rootFS) Lock(name string) (io.Closer, error) {
	f, err := r.openNew(name)
	if err != nil {
		// Not only after ErrExist: systems differ in what O_EXCL says of a directory or a link.
		existing, openErr := r.open(name, os.O_RDWR)
		if !errors.Is(openErr, fs.ErrNotExist) {
			f, err = existing, openErr
		}
	}
	if err != nil {
		return nil, err
	}
	if err := flock(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return lockedFile{f}, nil
}

func (r rootFS) Rename(from, to string) error {
	if err := sameDir(from, to); err != nil {
		return err
	}
	rel, err := r.local("rename", from)
	if err != nil {
		return err
	}
	err = r.root.Rename(rel, filepath.Join(filepath.Dir(rel), filepath.Base(to)))
	return renameError(withPath("rename "+from+" to", to, err), to)
}

func (r rootFS) openDir(dir string) (*os.File, error) {
	rel, err := r.localDir("open", dir)
	if err != nil {
		return nil, err
	}
	d, err := r.root.OpenFile(rel, os.O_RDONLY|cautiousOpen, 0)
	return d, withPath("open", dir, err)
}

func (r rootFS) List(dir string) ([]string, error) {
	d, err := r.openDir(dir)
	if err != nil {
		return nil, err
	}
	names, err := d.Readdirnames(0)
	if err := errors.Join(err, d.Close()); err != nil {
		return nil, err
	}
	slices.Sort(names)
	return names, nil
}

func (r rootFS) SyncDir(dir string) error {
	d, err := r.openDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(syncNames(d), d.Close())
}

func (r rootFS) MkdirAll(dir string) error {
	dir = filepath.Clean(dir)
	if _, err := r.localDir("mkdir", dir); !errors.Is(err, fs.ErrNotExist) || dir == r.root.Name() {
		return err
	}
	parent := filepath.Dir(dir)
	if err := r.MkdirAll(parent); err != nil {
		return err
	}
	rel, err := r.local("mkdir", dir)
	if err != nil {
		return err
	}
	if err := r.root.Mkdir(rel, dirMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return withPath("mkdir", dir, err)
	}
	return r.SyncDir(parent)
}

func (r rootFS) Stat(name string) (Info, error) {
	_, info, err := r.lstat("stat", name)
	if err != nil {
		return Info{}, err
	}
	return Info{Bytes: info.Size(), Dir: info.IsDir()}, nil
}
