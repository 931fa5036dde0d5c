package engine

import (
	"io/fs"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/syndtr/goleveldb/leveldb/storage"
)

// flakyManifests fails the next sync of a manifest, and counts the syncs that succeed.
type flakyManifests struct {
	storage.Storage
	next  atomic.Pointer[fs.PathError]
	syncs atomic.Int64
}

type flakyManifest struct {
	storage.Writer
	owner *flakyManifests
}

func (s *flakyManifests) Create(file storage.FileDesc) (storage.Writer, error) {
	w, err := s.Storage.Create(file)
	if file.Type == storage.TypeManifest {
		w = flakyManifest{w, s}
	}
	return w, err
}

func (w flakyManifest) Sync() error {
	if err := w.owner.next.Swap(nil); err != nil {
		return err
	}
	w.owner.syncs.Add(1)
	return w.Writer.Sync()
}

func TestTheBlockStoreNeverRetriesAFailedSyncOfItsManifest(t *testing.T) {
	for cause, final := range map[*fs.PathError]bool{{Op: "sync", Err: syscall.ENOSPC}: true, {Op: "open", Err: syscall.EMFILE}: false} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Minute) // a goroutine of LevelDB outlives Close

			path := t.TempDir()
			disk, err := storage.OpenFile(path, false)
			require.NoError(t, err)
			files := &flakyManifests{Storage: disk}
			var stopped atomic.Bool
			db, err := newBlockDB(files, func(error) { stopped.Store(true) })
			require.NoError(t, err)
			require.NoError(t, db.SetSync([]byte("height"), []byte("block")))

			files.syncs.Store(0)
			files.next.Store(cause)
			require.ErrorIs(t, db.Compact(nil, nil), cause.Err)
			time.Sleep(time.Minute)
			assert.Equal(t, final, stopped.Load())
			assert.Equal(t, final, files.syncs.Load() == 0)
			_ = db.Close() // it may repeat the error

			db, err = openBlockDB(path, func(err error) { t.Error(err) })
			require.NoError(t, err)
			block, err := db.Get([]byte("height"))
			require.NoError(t, err)
			assert.Equal(t, "block", string(block))
			require.NoError(t, db.Close())
		})
	}
}
