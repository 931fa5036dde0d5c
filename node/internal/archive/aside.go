package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/clatter-go/clatter/internal/seam/localstate"
	"github.com/clatter-go/clatter/node/internal/backupfile"
)

// SaveAside keeps the state of a group that does not own the folder, under a name that is never restored
// or pruned, and returns that name. It returns "" without a store. a may be nil or closed.
func (a *Archiver) SaveAside(ctx context.Context) (string, error) {
	if a == nil || a.cfg.Store == nil {
		return "", nil
	}
	data, index, err := a.encode(ctx, time.Now())
	if err != nil {
		return "", err
	}
	defer data.Close()
	name := fmt.Sprintf("conflict-%016x-%d-%s.backup", a.cfg.Replica.Position().Cluster, index, a.cfg.Node)
	if err := a.folder.putAndCompare(ctx, name, data); err != nil {
		return "", err
	}
	return a.folder.path(name), nil
}

// SaveToTemp writes a backup of r that only the user of this process can read, and returns its path. a may be nil.
func (a *Archiver) SaveToTemp(ctx context.Context, r localstate.Replica, cluster, node string) (string, error) {
	f, err := os.CreateTemp("", "clatter-conflict-"+cluster+"-"+node+"-*.backup")
	if err != nil {
		return "", err
	}
	err = a.Encrypted(f, func(w io.Writer) error {
		_, err := backupfile.Write(ctx, w, cluster, time.Now(), r.Copy)
		return err
	})
	if err = errors.Join(err, f.Close()); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

// Encrypted calls write with w, behind the encryption of the backups if they have a key. a may be nil.
func (a *Archiver) Encrypted(w io.Writer, write func(io.Writer) error) error {
	if a == nil || len(a.cfg.Keys) == 0 {
		return write(w)
	}
	encrypted, err := Encrypt(w, a.cfg.Keys[0])
	if err != nil {
		return err
	}
	return errors.Join(write(encrypted), encrypted.Close())
}
