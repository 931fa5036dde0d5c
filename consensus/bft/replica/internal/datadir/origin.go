package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/clatter-go/clatter/internal/vfs"
)

const originFile = "origin"

// Origin returns the initial state of a cluster that began with an import, or nil.
func (d *Dir) Origin() ([]byte, error) {
	file, err := vfs.ReadFile(d.fs, d.Path(originFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	state, ok := unseal(file)
	if err == nil && !ok {
		err = fmt.Errorf("%w: checksum mismatch in the %s file; check the disk, and copy that file from another replica", ErrCorrupt, originFile)
	}
	return state, err
}

// SetOrigin replaces the initial state of an unused directory. nil is the empty state.
func (d *Dir) SetOrigin(state []byte) error {
	if err := errors.Join(d.Discard(BlocksDir), d.Discard(originFile)); err != nil || state == nil {
		return err
	}
	return vfs.WriteFile(d.fs, d.Path(originFile), seal(state))
}

// OpenToExport locks the directory of a stopped replica. It needs neither the key nor the signing record.
func OpenToExport(path string) (*Dir, error) {
	d := &Dir{path: filepath.Clean(path)}
	file, err := os.ReadFile(d.Path(identityFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: check the path and the working directory", ErrNoReplica)
	}
	if err != nil {
		return nil, err
	}
	if d.First, _, err = decodeIdentity(file); err != nil {
		return nil, err
	}
	d.fs, d.lock, err = vfs.LockDir(vfs.OS(), d.path, lockFile)
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("%w: stop its replica first", ErrInUse)
	}
	if err != nil {
		return nil, err
	}
	if err := d.findCheckpoints(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}
