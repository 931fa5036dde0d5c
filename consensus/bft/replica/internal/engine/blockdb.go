package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"reflect"

	dbm "github.com/cometbft/cometbft-db"
	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/storage"
)

// blockDB is CometBFT's LevelDB on a guardedStorage.
type blockDB struct {
	*dbm.GoLevelDB
	files storage.Storage
}

// openBlockDB opens the database in a directory. It calls fail when the database can no longer be written safely.
func openBlockDB(path string, fail func(error)) (*blockDB, error) {
	files, err := storage.OpenFile(path, false)
	if err != nil {
		return nil, err
	}
	return newBlockDB(files, fail)
}

func newBlockDB(files storage.Storage, fail func(error)) (*blockDB, error) {
	level, err := leveldb.Open(guardedStorage{files, fail}, nil)
	if err != nil {
		return nil, errors.Join(err, files.Close())
	}

	db := new(dbm.GoLevelDB) // its constructors accept no storage
	exposed(reflect.ValueOf(db).Elem().FieldByName("db")).Set(reflect.ValueOf(level))
	return &blockDB{db, files}, nil
}

func (db *blockDB) Close() error { return errors.Join(db.GoLevelDB.Close(), db.files.Close()) }

// guardedStorage makes a failed sync of LevelDB's manifest final. LevelDB would retry in the same file,
// which can succeed without storing anything, and then delete files that the manifest on disk still needs.
//
// Its other files need no guard: a failed table is written anew, a failed journal stops the replica,
// and each start replaces the journal and the manifest.
type guardedStorage struct {
	storage.Storage
	fail func(error)
}

func (s guardedStorage) Create(file storage.FileDesc) (storage.Writer, error) {
	w, err := s.Storage.Create(file)
	if err != nil || file.Type != storage.TypeManifest {
		return w, err
	}
	return &manifestWriter{Writer: w, fail: s.fail}, nil
}

type manifestWriter struct {
	storage.Writer
	fail    func(error)
	syncErr error
}

func (w *manifestWriter) Write(b []byte) (int, error) {
	if w.syncErr != nil {
		return 0, w.syncErr
	}
	return w.Writer.Write(b)
}

func (w *manifestWriter) Sync() error {
	if w.syncErr != nil {
		return w.syncErr
	}

	err := w.Writer.Sync()
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Op == "open" {
		return err // the file is synced, and only its directory could not be opened
	}

	if err != nil {
		w.syncErr = err
		w.fail(fmt.Errorf("write the block store: %w", err))
	}
	return err
}
