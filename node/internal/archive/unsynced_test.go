package archive_test

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/seam/callctx"
	"github.com/clatter-go/clatter/node/backup"
)

// unsyncedStore reports each write as backup.Dir does where it cannot sync directories.
type unsyncedStore struct{ backup.Store }

func (s unsyncedStore) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	callctx.ReportUnsynced(ctx, errors.ErrUnsupported)
	return s.Store.Put(ctx, name, r, size)
}

func TestAStoreThatCannotSyncDirectoriesGetsOneWarning(t *testing.T) {
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Store = unsyncedStore{f.cfg.Backups.Store}
		n := f.single()
		f.put(n, "v")
		f.leave(n)
		require.Equal(f, 1, f.log.Count("cannot sync directories"))
	})
}
