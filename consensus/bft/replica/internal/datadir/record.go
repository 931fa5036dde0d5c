package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"

	"github.com/clatter-go/clatter/internal/vfs"
)

// Record is the last proposal or vote that the replica signed. It fits in one
// sector, so it is overwritten in place.
type Record struct {
	Height  int64
	Round   int32
	Step    uint8
	Lost    bool  // the key has signed something later than this
	Seconds int64 // the message's timestamp
	Nanos   int32
	Digest  [32]byte // of the message without its timestamp
}

const replaceAdvice = "first check that this is the directory with which the key last ran, and if not, start with that one; " +
	"if the record is really lost, the replica could vote twice, so replace it by an amendment, with a new key and an empty directory"

func (r Record) encode() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, r) // the size is fixed
	return seal(b)
}

func (d *Dir) openRecord() error {
	file, err := vfs.ReadFile(d.fs, d.Path(signedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: the %s file is missing; %s", ErrSigningRecord, signedFile, replaceAdvice)
	}
	if err != nil {
		return err
	}
	body, ok := unseal(file)
	if _, err := binary.Decode(body, binary.BigEndian, &d.record); !ok || err != nil {
		return fmt.Errorf("%w: checksum mismatch in the %s file; %s", ErrSigningRecord, signedFile, replaceAdvice)
	}
	if d.record.Lost {
		return errOutdated
	}
	d.signed, err = d.fs.Open(d.Path(signedFile))
	return err
}

var errOutdated = fmt.Errorf("%w: another replica holds a later vote by this key, so the directory is the wrong one, was emptied or was restored from a copy, or the key is in use elsewhere; %s", ErrSigningRecord, replaceAdvice)

// Record returns the signing record.
func (d *Dir) Record() Record {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.record
}

// SetRecord returns when the record is durable.
func (d *Dir) SetRecord(r Record) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.record.Lost {
		return errOutdated
	}
	if _, err := d.signed.WriteAt(r.encode(), 0); err != nil {
		return err
	}
	if err := d.signed.Sync(); err != nil {
		return err
	}
	d.record = r
	return nil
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
