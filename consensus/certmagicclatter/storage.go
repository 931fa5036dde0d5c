// Package certmagicclatter stores CertMagic's certificates in a clatter cluster, so that its nodes
// share them and only one of them orders each:
//
//	certmagic.Default.Storage = certmagicclatter.New(n, "certmagic")
//
// Private keys are stored unencrypted. Every member of the cluster can read them, and they are in
// its data directories and backups. Calls wait for a quorum until their context ends.
package certmagicclatter

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/caddyserver/certmagic"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/display"
)

// A stored value begins with its time of modification: big-endian nanoseconds since 1970.
const headerBytes = 8

// Client is the part of a *node.Node that a Storage uses.
type Client interface {
	Mutex(name string) *lock.Mutex
	KV(prefix string) *kv.KV
}

// Storage is a [certmagic.Storage]. Its methods may be called from any goroutine.
type Storage struct {
	client Client
	prefix string
	files  *kv.KV

	mu    sync.Mutex
	locks map[string]*namedLock
}

var _ certmagic.Storage = (*Storage)(nil)

// New returns the storage whose keys and locks begin with dir and a slash. Use a dir that holds
// nothing else.
func New(c Client, dir string) *Storage {
	prefix := strings.TrimSuffix(dir, "/") + "/"
	return &Storage{client: c, prefix: prefix, files: c.KV(prefix), locks: map[string]*namedLock{}}
}

// String names the storage in CertMagic's logs.
func (s *Storage) String() string { return "clatter:" + display.Name(s.prefix) }

// clean resolves a key as a file system would. The root is "".
func clean(key string) string { return path.Clean("/" + key)[1:] }

// below returns the prefix of everything in a directory.
func below(dir string) string {
	if dir == "" {
		return ""
	}
	return dir + "/"
}

func pathError(op, key string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: display.Name(key), Err: err}
}

// Store sets a key. A value has at most 1 MiB less 8 bytes.
func (s *Storage) Store(ctx context.Context, key string, value []byte) error {
	if clean(key) == "" {
		return pathError("store", key, fs.ErrInvalid)
	}
	header := binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano()))
	_, err := s.files.Put(ctx, clean(key), append(header, value...))
	return pathError("store", key, err)
}

// Load returns the value of a key. The error Is [fs.ErrNotExist] if it has none.
func (s *Storage) Load(ctx context.Context, key string) ([]byte, error) {
	value, _, err := s.read(ctx, clean(key))
	return value, pathError("load", key, err)
}

func (s *Storage) read(ctx context.Context, key string) (value []byte, modified time.Time, err error) {
	if key == "" {
		return nil, modified, fs.ErrNotExist
	}
	e, err := s.files.Get(ctx, key)
	switch {
	case errors.Is(err, kv.ErrNotFound):
		return nil, modified, fs.ErrNotExist
	case err != nil:
		return nil, modified, err
	case len(e.Value) < headerBytes:
		return nil, modified, fmt.Errorf("the value was not written by %v", s)
	}
	return e.Value[headerBytes:], time.Unix(0, int64(binary.BigEndian.Uint64(e.Value))), nil
}

// Delete removes a key and everything below it. A missing key is no error. A directory of more than
// [kv.MaxOps] keys is removed in several steps.
func (s *Storage) Delete(ctx context.Context, key string) error {
	var keys []string
	if clean(key) != "" {
		keys = append(keys, clean(key))
	}
	for e, err := range s.files.Scan(ctx, below(clean(key))) {
		if err != nil {
			return pathError("delete", key, err)
		}
		keys = append(keys, e.Key)
	}
	for batch := range slices.Chunk(keys, kv.MaxOps) {
		_, err := s.files.Txn(ctx, func(tx *kv.Tx) error {
			for _, k := range batch {
				tx.Delete(k)
			}
			return nil
		})
		if err != nil {
			return pathError("delete", key, err)
		}
	}
	return nil
}

// Exists reports whether key is a file or a directory. It is false after an error.
func (s *Storage) Exists(ctx context.Context, key string) bool {
	_, err := s.Stat(ctx, key)
	return err == nil
}

// Stat describes a file or a directory. Modified is by the clock of the node that stored the file.
// The error Is [fs.ErrNotExist] if there is neither.
func (s *Storage) Stat(ctx context.Context, key string) (certmagic.KeyInfo, error) {
	value, modified, err := s.read(ctx, clean(key))
	if err == nil {
		return certmagic.KeyInfo{Key: key, Modified: modified, Size: int64(len(value)), IsTerminal: true}, nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		for _, err = range s.files.Children(ctx, clean(key)) {
			if err == nil {
				return certmagic.KeyInfo{Key: key}, nil
			}
		}
	}
	return certmagic.KeyInfo{}, pathError("stat", key, err)
}

// List returns the full keys of the files and directories in dir, sorted; if recursive, at any
// depth. The error Is [fs.ErrNotExist] if dir does not exist.
func (s *Storage) List(ctx context.Context, dir string, recursive bool) ([]string, error) {
	prefix, entries := below(clean(dir)), s.files.Children
	if recursive {
		entries = s.files.Scan
	}
	found := map[string]bool{}
	for e, err := range entries(ctx, prefix) {
		if err != nil {
			return nil, pathError("list", dir, err)
		}
		// Directories are not stored: they are the parents of keys.
		for key := strings.TrimSuffix(e.Key, "/"); len(key) > len(prefix); key = key[:max(strings.LastIndexByte(key, '/'), 0)] {
			found[key] = true
		}
	}
	if len(found) == 0 { // a file has no entries, but exists
		_, _, err := s.read(ctx, clean(dir))
		return nil, pathError("list", dir, err)
	}
	return slices.Sorted(maps.Keys(found)), nil
}
