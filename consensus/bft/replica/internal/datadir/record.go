package datadir

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clatter-go/clatter/internal/vfs"
)

// Record is the last proposal or vote that the replica signed, and what it must
// remember about that height. It fits in one sector, so it is overwritten in place.
type Record struct {
	Height  int64
	Round   int32
	Step    uint8
	Lost    bool  // the key has signed something later than this
	Seconds int64 // the message's timestamp
	Nanos   int32
	Digest  [32]byte // of the message without its timestamp

	// Format 1 ends here.

	Lock  Lock
	Votes [4]Vote // the last ones, oldest first; enough for two rounds
}

// BlockID names a block. The zero value is that of a vote for no block.
type BlockID struct {
	Hash, PartsHash [32]byte
	Parts           uint32
}

// Vote has what is needed to sign the same vote again. Step is 0 if there is none.
type Vote struct {
	Round   int32
	Step    uint8
	Seconds int64
	Nanos   int32
	Block   BlockID
}

// Lock is the consensus lock: the last block that the replica has precommitted.
type Lock struct {
	State LockState
	Round int32
	Block BlockID
}

// LockState says what is known about the lock.
type LockState uint8

// The last two states occur only at the height at which a directory left format 1.
const (
	Unlocked    LockState = iota
	Locked                // on Block, since Round
	LockInLog             // the engine has yet to read it from the write-ahead log
	LockUnknown           // the log was damaged; any lock is from Round or earlier
)

const (
	firstRecordSize = 62 // in format 1, with the checksum
	// blockOffset is where the length and the bytes of the locked block begin.
	blockOffset = 512
)

const replaceAdvice = "first check that this is the directory with which the key last ran, and if not, start with that one; " +
	"if the record is really lost, the replica could vote twice, so replace it by an amendment, with a new key and an empty directory"

func (r Record) encode() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, r) // the size is fixed
	return seal(b)
}

// decodeRecord reads both formats.
func decodeRecord(file []byte) (r Record, ok bool) {
	size := binary.Size(r)
	body, ok := unseal(file[:min(len(file), size+4)])
	first := len(file) == firstRecordSize
	if first {
		body = slices.Concat(body, make([]byte, size))
	}
	_, err := binary.Decode(body, binary.BigEndian, &r)
	if first && r.Height > 0 {
		r.Lock.State = LockInLog
	}
	return r, ok && err == nil
}

func (d *Dir) readRecord() error {
	file, err := vfs.ReadFile(d.fs, d.Path(signedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: the %s file is missing; %s", ErrSigningRecord, signedFile, replaceAdvice)
	}
	if err != nil {
		return err
	}
	var ok bool
	if d.record, ok = decodeRecord(file); !ok {
		return fmt.Errorf("%w: checksum mismatch in the %s file; %s", ErrSigningRecord, signedFile, replaceAdvice)
	}
	if d.record.Lost {
		return errOutdated
	}
	return nil
}

// openRecord opens the record for writing, after it has migrated a directory of
// format 1. The identity changes first, so that an older build refuses the
// directory by its format. Each step is atomic, and the next start does the rest.
func (d *Dir) openRecord(key ed25519.PublicKey) error {
	identity, err := vfs.ReadFile(d.fs, d.Path(identityFile))
	if err == nil && !bytes.HasPrefix(identity, formatLine()) {
		_, err = d.writeIdentity(d.First, key)
	}
	if err != nil {
		return err
	}
	file, err := vfs.ReadFile(d.fs, d.Path(signedFile))
	if err == nil && len(file) == firstRecordSize {
		file = d.record.encode()
		err = vfs.WriteFile(d.fs, d.Path(signedFile), file)
	}
	if err != nil {
		return err
	}
	if d.signed, err = d.fs.Open(d.Path(signedFile)); err != nil {
		return err
	}

	// The record's votes are about to be sent, and its last sync may have failed or never happened.
	copy(file, d.record.encode()) // the cache may have lost it since it was verified
	_, err = vfs.Repair(d.signed, file)
	return err
}

var errOutdated = fmt.Errorf("%w: another replica holds a later vote by this key, "+
	"so the directory is the wrong one, was emptied or was restored from a copy, or the key is in use elsewhere; %s",
	ErrSigningRecord, replaceAdvice)

// Record returns the signing record.
func (d *Dir) Record() Record {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.record
}

// SetRecord returns when the record is durable.
func (d *Dir) SetRecord(r Record) error { return d.SetRecordAndBlock(r, nil) }

// SetRecordAndBlock also replaces the stored block, unless block is empty. The
// caller must not change block afterwards.
//
// A power loss can keep any part of a write, and all replicas lock at the same
// moment. So a block is durable before a lock on it is written. That costs a
// second sync, unless the block came with an earlier record.
func (d *Dir) SetRecordAndBlock(r Record, block []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.record.Lost {
		return errOutdated
	}
	if len(block) == 0 || bytes.Equal(block, d.block) {
		return d.writeRecord(r)
	}
	d.block = nil
	if _, err := d.signed.WriteAt(append(binary.BigEndian.AppendUint32(nil, uint32(len(block))), block...), blockOffset); err != nil {
		return err
	}
	if r.Lock.State != Unlocked {
		if err := d.syncRecord(); err != nil {
			return err
		}
	}
	if err := d.writeRecord(r); err != nil {
		return err
	}
	d.block = block
	return nil
}

// writeRecord requires d.mu.
func (d *Dir) writeRecord(r Record) error {
	if _, err := d.signed.WriteAt(r.encode(), 0); err != nil {
		return err
	}
	if err := d.syncRecord(); err != nil {
		return err
	}
	d.record = r
	return nil
}

// syncRecord keeps returning its first error, because a later sync can succeed without storing anything.
// It requires d.mu.
func (d *Dir) syncRecord() error {
	err := d.signed.Sync()
	if d.syncErr == nil {
		d.syncErr = err
	}
	return d.syncErr
}

// LockedBlock returns the last stored block, or nil. It may be torn or only
// prevoted, so the caller compares it with the lock.
func (d *Dir) LockedBlock() []byte {
	file, err := vfs.ReadFile(d.fs, d.Path(signedFile))
	if err != nil || len(file) < blockOffset+4 {
		return nil
	}
	size, block := binary.BigEndian.Uint32(file[blockOffset:]), file[blockOffset+4:]
	return block[:min(uint64(size), uint64(len(block)))]
}

// MarkLost makes every later SetRecord and Open fail. It returns their error.
func (d *Dir) MarkLost() error {
	r := d.Record()
	r.Lost = true
	if err := d.SetRecord(r); err != nil && !errors.Is(err, errOutdated) {
		return errors.Join(errOutdated, err)
	}
	return errOutdated
}
