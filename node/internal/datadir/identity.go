// Package datadir knows the layout of a data directory, and the identity of the node that owns it.
package datadir

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/vfs"
)

// Errors that package node exports.
var (
	ErrInUse     = errors.New("the directory is in use by another node")
	ErrNameTaken = errors.New("the name is taken")
)

// Identity is what makes a node the same node at its next start.
type Identity struct {
	Name string `json:"name"`
	Boot uint64 `json:"boot"` // grows with every start

	// Origin is random and made with the directory: what proves that an earlier boot is
	// gone, since the directory was locked by it. 0 without a directory.
	Origin uint64 `json:"origin"`

	Sum uint32 `json:"sum"` // CRC32C of the fields above: a changed digit would be another node

	Fresh bool `json:"-"` // there is no cluster in the directory, and none was begun
	Again bool `json:"-"` // a node of this name may have run before

	Files vfs.FS    `json:"-"` // confined to the directory; nil without one
	Lock  io.Closer `json:"-"` // releases the directory
}

const (
	identityFile = "node.json"
	lockFile     = "LOCK"
	consensusDir = "consensus" // what package consensus keeps
)

// Claim takes the directory for this node and counts the start. Without a directory the
// identity is random and new.
//
// The lock on the directory is what makes it belong to one process at a time. The cluster
// relies on that: when a later start on the same directory speaks up, it ends the
// sessions of the one before at once.
func Claim(files vfs.FS, dir, name string) (Identity, error) {
	var boot [8]byte
	rand.Read(boot[:])
	if dir == "" {
		again := name != ""
		if !again {
			name = "node-" + hex.EncodeToString(boot[:4])
		}
		return Identity{Name: name, Boot: freshBoot(), Fresh: true, Again: again, Lock: io.NopCloser(nil)}, nil
	}
	if err := files.MkdirAll(dir); err != nil {
		return Identity{}, fmt.Errorf("make the data directory %s: %w", dir, err)
	}
	files, lock, err := vfs.LockDir(files, dir, lockFile)
	if errors.Is(err, vfs.ErrLocked) {
		return Identity{}, fmt.Errorf("data directory %s: %w: give each node its own", dir, ErrInUse)
	}
	if err != nil {
		return Identity{}, fmt.Errorf("lock the data directory %s: %w", dir, err)
	}
	id, err := count(files, dir, name, hex.EncodeToString(boot[:4]))
	if err != nil {
		lock.Close()
		return Identity{}, err
	}
	id.Files, id.Lock = files, lock
	return id, nil
}

// count reads who the directory belongs to and writes the next boot, durably, before
// anything of it is used. A boot that was used and then forgotten would be given to
// another start, and peers could not tell the two apart.
func count(files vfs.FS, dir, name, random string) (Identity, error) {
	path := filepath.Join(dir, identityFile)
	var id Identity
	switch b, err := vfs.ReadFile(files, path); {
	case err == nil:
		if id, err = parseIdentity(b); err != nil {
			return id, &consensus.DamagedError{File: path, Reason: err.Error()}
		}
		id.Again = true
	case !errors.Is(err, fs.ErrNotExist):
		return id, fmt.Errorf("read %s: %w", path, err)
	}
	switch {
	case id.Name == "" && name == "":
		id.Name = "node-" + random
	case id.Name == "":
		id.Name = name
	case name != "" && name != id.Name:
		return id, fmt.Errorf("data directory %s belongs to %s and Name is %s: %w: use another directory", dir, id.Name, name, ErrNameTaken)
	}
	member, err := holdsCluster(files, dir)
	if err != nil {
		return id, fmt.Errorf("data directory %s: %w", dir, err)
	}
	id.Fresh = !member
	// Not by the clock alone: it may have gone back since the last start, and a boot must grow.
	id.Boot = max(id.Boot+1, freshBoot())
	for id.Origin == 0 {
		var b [8]byte
		rand.Read(b[:])
		id.Origin = binary.BigEndian.Uint64(b[:])
	}
	id.Sum = id.sum()
	b, err := json.Marshal(id)
	if err != nil {
		return id, err
	}
	if err := vfs.WriteFile(files, path, b); err != nil {
		return id, fmt.Errorf("write %s: %w", path, err)
	}
	return id, nil
}

// parseIdentity refuses all but what count wrote, to the byte: JSON has many ways to say
// the same, and damage must not find one of them.
func parseIdentity(b []byte) (id Identity, err error) {
	if err := json.Unmarshal(b, &id); err != nil {
		return id, err
	}
	again, err := json.Marshal(id)
	switch {
	case err != nil:
		return id, err
	// A boot is microseconds of a clock and counts on; one beyond all clocks is damage, and
	// counting on from it would leave a file that the next start refuses.
	case !address.NameForm.MatchString(id.Name) || id.Boot == 0 || id.Boot >= 1<<62:
		return id, fmt.Errorf("name %q, boot %d", id.Name, id.Boot)
	case id.Sum != id.sum() || !bytes.Equal(again, b):
		return id, errors.New("it fails its checksum")
	}
	return id, nil
}

// sum is the checksum of what makes the node the same.
func (id *Identity) sum() uint32 {
	return crc32.Checksum(fmt.Appendf(nil, "%q %d %d", id.Name, id.Boot, id.Origin), crc32.MakeTable(crc32.Castagnoli))
}

// holdsCluster reports whether dir belongs to a cluster, or to one that is being bootstrapped.
func holdsCluster(files vfs.FS, dir string) (bool, error) {
	_, err := files.Stat(filepath.Join(dir, consensusDir, "identity"))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// freshBoot is above the boot of every earlier start of a node that keeps nothing,
// as long as the clock of its machine does not go back.
func freshBoot() uint64 { return uint64(max(time.Now().UnixMicro(), 1)) }
