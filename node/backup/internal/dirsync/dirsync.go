// Package dirsync makes the names in a shared directory durable, where its file system can.
package dirsync

import (
	"context"
	"errors"
	"io/fs"
	"syscall"

	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/internal/vfs"
)

// Sync syncs a directory. Some network and FUSE file systems refuse that. No retry would help, and a new
// cluster would never serve, so such a refusal is only a warning.
func Sync(ctx context.Context, dir string) error {
	err := vfs.OS().SyncDir(dir)
	for _, refusal := range []error{syscall.EINVAL, syscall.EBADF, errors.ErrUnsupported, fs.ErrPermission} {
		if errors.Is(err, refusal) {
			callctx.ReportUnsynced(ctx, err)
			return nil
		}
	}
	return err
}
