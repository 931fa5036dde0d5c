// Package datadir is a replica's data directory. The comment of package replica
// describes the files.
package datadir

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/clatter-go/clatter/consensus/bft"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/vfs"
)

// Format is the version of the directory's layout and of every file in it.
const Format = 2

const (
	lockFile      = "lock"
	identityFile  = "identity"
	signedFile    = "signed"
	proofPrefix   = "proof-"
	identityMagic = "clatter bft replica "
)

// The subdirectories, which belong to the engine.
const (
	BlocksDir = "blocks.db"
	WALDir    = "wal"
)

// Package replica documents these errors.
var (
	ErrNoReplica     = errors.New("the data directory holds no replica")
	ErrNotNew        = errors.New("the data directory already holds a replica")
	ErrInUse         = errors.New("the data directory is in use")
	ErrNewerFormat   = errors.New("the data directory has a newer format")
	ErrWrongDir      = errors.New("the data directory does not belong to this replica")
	ErrCorrupt       = errors.New("the data directory is corrupt")
	ErrSigningRecord = errors.New("the signing record is lost")
)

// Dir is an open, locked data directory.
type Dir struct {
	// First is the charter with which the replica began.
	First bft.Charter

	path   string
	fs     vfs.FS
	lock   io.Closer
	signed vfs.File

	mu          sync.Mutex
	record      Record
	block       []byte       // known to be durable after the record, or nil
	syncErr     error        // of the first failed sync of signed
	checkpoints []Checkpoint // oldest first
}

// Open locks the directory. If isNew is set, the directory must be missing,
// empty or [Dir.Unused]; otherwise it must hold a replica. An unused directory
// takes the given charter in place of its own.
func Open(path string, charter bft.Charter, key ed25519.PublicKey, isNew bool) (*Dir, error) {
	d := &Dir{path: filepath.Clean(path)}
	if isNew {
		if err := vfs.OS().MkdirAll(d.path); err != nil {
			return nil, err
		}
	} else if _, err := os.Stat(d.Path(identityFile)); errors.Is(err, fs.ErrNotExist) {
		return nil, d.noReplica()
	}
	if err := d.checkOwnership(); err != nil {
		return nil, err
	}

	var err error
	d.fs, d.lock, err = vfs.LockDir(vfs.OS(), d.path, lockFile)
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("%w: stop the replica that runs in it, or give each replica its own", ErrInUse)
	}
	if err != nil {
		return nil, err
	}

	if err := d.load(charter, key); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	// Otherwise the setting would stay in a start script, where it voids the check above.
	if isNew && !d.Unused() {
		return nil, errors.Join(fmt.Errorf("%w: --new (Config.New) is only for the first start; start without it", ErrNotNew), d.Close())
	}

	if err := d.openRecord(key); err != nil {
		return nil, errors.Join(err, d.Close())
	}

	return d, nil
}

// noReplica is the error for a directory without an identity.
func (d *Dir) noReplica() error {
	if err := d.checkOwnership(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fmt.Errorf("%w: check the path and the working directory; only if this key has never run, start with --new (Config.New)", ErrNoReplica)
}

// Unused reports whether the replica has never signed anything, run consensus or stored a checkpoint.
func (d *Dir) Unused() bool {
	_, err := os.Stat(d.Path(WALDir))
	return errors.Is(err, fs.ErrNotExist) && d.Record() == Record{} && len(d.Checkpoints()) == 0
}

// checkOwnership refuses a directory with files but no identity, before
// anything is written to it.
func (d *Dir) checkOwnership() error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return err
	}
	foreign := ""
	for _, e := range entries {
		switch name := e.Name(); {
		case name == identityFile:
			return nil
		case strings.HasPrefix(name, "."), name == "lost+found":
		case name == lockFile, name == signedFile, name == signedFile+".tmp", name == identityFile+".tmp": // an interrupted first start
		default:
			foreign = name
		}
	}
	if foreign != "" {
		return fmt.Errorf("%w: it contains %s but no %s file; check the path (a new replica needs an empty directory)",
			ErrWrongDir, display.Quote(foreign), identityFile)
	}
	return nil
}

func (d *Dir) load(charter bft.Charter, key ed25519.PublicKey) error {
	file, err := vfs.ReadFile(d.fs, d.Path(identityFile))
	if errors.Is(err, fs.ErrNotExist) {
		file, err = d.create(charter, key)
	}
	if err != nil {
		return err
	}

	var owner ed25519.PublicKey
	if d.First, owner, err = decodeIdentity(file); err != nil {
		return err
	}
	if !owner.Equal(key) {
		return fmt.Errorf("%w: it was created with key %s, not %s; check the path (a new key needs an empty directory)",
			ErrWrongDir, bft.FormatPublicKey(owner), bft.FormatPublicKey(key))
	}

	if err := d.readRecord(); err != nil {
		return err
	}
	if err := d.findCheckpoints(); err != nil {
		return err
	}

	if d.Unused() && d.First.Hash() != charter.Hash() {
		return d.replaceCharter(charter, key)
	}
	if d.First.Name != charter.Name {
		return fmt.Errorf("%w: it is of cluster %s, and the charter is of cluster %s", ErrWrongDir, display.Quote(d.First.Name), display.Quote(charter.Name))
	}
	return CheckCharter(d.First, charter)
}

// replaceCharter first removes the block store, which may hold the old charter's initial state.
func (d *Dir) replaceCharter(charter bft.Charter, key ed25519.PublicKey) error {
	if err := d.Discard(BlocksDir); err != nil {
		return err
	}
	file, err := d.create(charter, key)
	if err == nil {
		d.First, _, err = decodeIdentity(file)
	}
	return err
}

// CheckCharter refuses a charter that has the version of a stored one but other contents.
func CheckCharter(stored, given bft.Charter) error {
	if stored.Version == given.Version && stored.Hash() != given.Hash() {
		return fmt.Errorf("%w: the replica has run with a different version %d of the charter; "+
			"restore the charter file, and make changes by an amendment",
			ErrWrongDir, stored.Version)
	}
	return nil
}

// create writes the identity last, so that an identity implies a signing record.
func (d *Dir) create(charter bft.Charter, key ed25519.PublicKey) ([]byte, error) {
	switch old, err := vfs.ReadFile(d.fs, d.Path(signedFile)); {
	case errors.Is(err, fs.ErrNotExist):
		if err := vfs.WriteFile(d.fs, d.Path(signedFile), Record{}.encode()); err != nil {
			return nil, err
		}
	case err != nil:
		return nil, err
	default:
		if r, ok := decodeRecord(old); !ok || r != (Record{}) {
			return nil, fmt.Errorf("%w: it has a used signing record but no %s file", ErrCorrupt, identityFile)
		}
	}
	return d.writeIdentity(charter, key)
}

func formatLine() []byte { return fmt.Appendf(nil, "%s%d\n", identityMagic, Format) }

func (d *Dir) writeIdentity(charter bft.Charter, key ed25519.PublicKey) ([]byte, error) {
	encoded, err := charter.MarshalBinary()
	if err != nil {
		return nil, err
	}
	file := seal(append(append(formatLine(), key...), encoded...))
	return file, vfs.WriteFile(d.fs, d.Path(identityFile), file)
}

func decodeIdentity(file []byte) (charter bft.Charter, key ed25519.PublicKey, err error) {
	line, _, _ := bytes.Cut(file, []byte("\n"))
	number, ok := strings.CutPrefix(string(line), identityMagic)
	format, err := strconv.ParseUint(number, 10, 32)
	if !ok || err != nil {
		return charter, nil, fmt.Errorf("%w: the %s file does not begin with %q and a number", ErrCorrupt, identityFile, identityMagic)
	}
	if format > Format {
		return charter, nil, fmt.Errorf("%w: it has format %d and this build reads up to %d; run a newer build", ErrNewerFormat, format, Format)
	}
	body, ok := unseal(file)
	start := len(line) + 1
	if !ok || len(body) < start+ed25519.PublicKeySize {
		return charter, nil, fmt.Errorf("%w: checksum mismatch in the %s file", ErrCorrupt, identityFile)
	}
	if err := charter.UnmarshalBinary(body[start+ed25519.PublicKeySize:]); err != nil {
		return charter, nil, fmt.Errorf("%w: the %s file: %v", ErrCorrupt, identityFile, err)
	}
	return charter, body[start : start+ed25519.PublicKeySize], nil
}

// Path returns the path of an entry of the directory.
func (d *Dir) Path(name string) string { return filepath.Join(d.path, name) }

// Discard removes a subdirectory. After a crash it is either whole or gone.
func (d *Dir) Discard(name string) error {
	trash := d.Path(name + ".old")
	if err := os.RemoveAll(trash); err != nil {
		return err
	}
	if err := os.Rename(d.Path(name), trash); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return errors.Join(d.fs.SyncDir(d.path), os.RemoveAll(trash))
}

// Sync makes a subdirectory and the names in it durable.
func (d *Dir) Sync(name string) error {
	return errors.Join(d.fs.SyncDir(d.Path(name)), d.fs.SyncDir(d.path))
}

// SaveProof stores the proof that a replica voted twice.
func (d *Dir) SaveProof(key ed25519.PublicKey, proof []byte) error {
	return vfs.WriteFile(d.fs, d.Path(proofPrefix+hex.EncodeToString(key)), proof)
}

// Proof returns what SaveProof stored, or nil.
func (d *Dir) Proof(key ed25519.PublicKey) []byte {
	proof, _ := vfs.ReadFile(d.fs, d.Path(proofPrefix+hex.EncodeToString(key)))
	return proof
}

// Close releases the directory.
func (d *Dir) Close() error {
	var err error
	if d.signed != nil {
		err = d.signed.Close()
	}
	return errors.Join(err, d.lock.Close())
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func seal(b []byte) []byte { return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)) }

func unseal(b []byte) ([]byte, bool) {
	n := len(b) - 4
	if n < 0 || binary.BigEndian.Uint32(b[n:]) != crc32.Checksum(b[:n], castagnoli) {
		return nil, false
	}
	return b[:n], true
}
