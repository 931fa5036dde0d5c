package consensus

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"

	"github.com/clatter-go/clatter/internal/founding"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/internal/wire"
)

// identity is what a directory must not forget: under which raft id it answers and
// what it has promised in the founding.
type identity struct {
	RaftID uint64 `msgpack:"i"` // random; bound to this directory for all time
	// Started says that a raft message may have left: without its log this id is dead.
	Started bool           `msgpack:"s"`
	State   founding.State `msgpack:"f"`
}

// store keeps the identity in one file, replaced as a whole: a temporary file, its
// fsync, a rename, the directory's fsync.
type store struct {
	fs   vfs.FS
	dir  string
	lock io.Closer
}

const identityFile = "identity"

// openStore takes the directory for one process alone. Two that answer under one raft id would each
// vote in the same term, and two leaders could be elected. All further access goes through the
// store's fs, which cannot leave the directory.
func openStore(fsys vfs.FS, dir string) (*store, error) {
	if err := fsys.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("open %s: %w", dir, err)
	}
	fsys, lock, err := vfs.LockDir(fsys, dir, "lock")
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return &store{fs: fsys, dir: dir, lock: lock}, nil
}

func (s *store) close() error { return s.lock.Close() }

// load reads the identity, or makes one for an empty directory. The new one is not
// written yet: the first save is that of the first promise.
func (s *store) load() (identity, error) {
	name := filepath.Join(s.dir, identityFile)
	b, err := vfs.ReadFile(s.fs, name)
	if errors.Is(err, fs.ErrNotExist) {
		return s.fresh(), nil
	}
	if err != nil {
		return identity{}, fmt.Errorf("read %s: %w", name, err)
	}
	if len(b) < 4 {
		return identity{}, &DamagedError{File: name, Reason: fmt.Sprintf("%d bytes", len(b))}
	}
	body := b[4:]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(b) {
		return identity{}, &DamagedError{File: name, Reason: "checksum"}
	}
	var id identity
	if err := wire.Unmarshal(body, &id); err != nil {
		return identity{}, &DamagedError{File: name, Reason: err.Error()}
	}
	return id, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (s *store) fresh() identity { return identity{RaftID: random()} }

// random returns a number that can be a raft id. 0 is nobody, and the highest ones are raft's
// names for its own storage.
func random() uint64 {
	for {
		var b [8]byte
		_, _ = rand.Read(b[:]) // never fails: crypto/rand
		if n := binary.BigEndian.Uint64(b[:]); n != 0 && n < 1<<63 {
			return n
		}
	}
}

// save makes id durable. After an error nothing that depends on it may be sent.
func (s *store) save(id identity) error {
	body, err := wire.Marshal(&id)
	if err != nil {
		return err
	}
	b := binary.BigEndian.AppendUint32(nil, crc32.Checksum(body, castagnoli))
	if err := vfs.WriteFile(s.fs, filepath.Join(s.dir, identityFile), append(b, body...)); err != nil {
		return fmt.Errorf("save the identity in %s: %w", s.dir, err)
	}
	return nil
}

func (s *store) logDir() string { return filepath.Join(s.dir, "raft") }

// dropLog removes the log of a raft id that is dead or never spoke. What a crash leaves of it does
// not open under the new id, and is removed when that makes its own.
func (s *store) dropLog() error {
	dir := s.logDir()
	names, err := s.fs.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, n := range names {
		if err := s.fs.Remove(filepath.Join(dir, n)); err != nil {
			return err
		}
	}
	return s.fs.SyncDir(dir)
}

// open reads the identity. A voter whose log is gone would vote a second time in
// terms that it has forgotten: its id is dead, and the directory gets a new one
// that belongs to the same cluster without a vote (protocol 14).
func (s *store) open(log *slog.Logger, hasLog func(vfs.FS, string) (bool, error)) (identity, error) {
	id, err := s.load()
	if err != nil || !id.Started {
		return id, err
	}
	if has, err := hasLog(s.fs, s.logDir()); has || err != nil {
		return id, err
	}
	log.Warn("consensus: the log is gone: this node comes back under a new raft id and without a vote", "dir", s.dir)
	fresh := s.fresh()
	fresh.State.Decided = id.State.Decided
	return fresh, s.save(fresh)
}
