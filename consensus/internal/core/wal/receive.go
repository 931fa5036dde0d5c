package wal

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/clatter-go/clatter/internal/vfs"
)

const (
	receiptTmp = "incoming" + tmpSuffix
	// syncBytes of a snapshot are written between two syncs. One sync at the end would
	// keep the disk busy for so long that appends to the log had to wait for it.
	syncBytes = 4 << 20
)

// Offer names a snapshot and its body. Equal offers have equal bytes, whoever makes
// them: a receiver goes on with what it has from one sender with the bytes of another.
type Offer struct {
	Meta  *raftpb.SnapshotMetadata
	Bytes int64             // of the body
	Sum   [sha256.Size]byte // SHA-256 of the body
}

func (o *Offer) same(other *Offer) bool {
	return o.Bytes == other.Bytes && o.Sum == other.Sum && proto.Equal(o.Meta, other.Meta)
}

// Offer reads the whole snapshot, which finds damage before anything is sent, and goes
// back to its beginning.
func (r *SnapshotReader) Offer() (*Offer, error) {
	r.rewind()
	sum := sha256.New()
	n, err := io.Copy(sum, r)
	if err != nil {
		return nil, err
	}
	r.rewind()
	return &Offer{Meta: r.meta, Bytes: n, Sum: [sha256.Size]byte(sum.Sum(nil))}, nil
}

// receipt is the place for the one snapshot that is being received.
type receipt struct {
	mu vfs.Mutex // guards what follows
	in *Incoming
}

// close leaves the file to the next Open, which removes it: what of it reached the disk is
// not known after a restart.
func (r *receipt) close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.in == nil || r.in.file == nil {
		return nil
	}
	err := r.in.file.Close()
	r.in.file = nil
	return err
}

// Incoming is a snapshot that is being received into a temporary file. It counts for
// nothing until [Log.Install]: a crash before that drops it. It is for one goroutine.
type Incoming struct {
	log   *Log
	offer Offer
	mark  marker
	file  vfs.File
	w     *snapshotWriter
	sum   hash.Hash
	safe  uint64 // bytes of the body that are synced
	whole bool   // finished and verified
	named bool   // Install has renamed it
}

// Receive goes on with the snapshot of that offer where it was left, or begins it and drops any
// other that was not finished. It is [ErrInvalid] if the log has a snapshot as new, and a
// [FullError] on a full disk.
func (l *Log) Receive(offer *Offer) (*Incoming, error) {
	if err := l.usable(); err != nil {
		return nil, err
	}
	mark, err := markOf(offer.Meta)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	newest := l.mark.index
	l.mu.Unlock()
	if mark.index <= newest || offer.Bytes < 0 || len(mark.conf) > maxConf {
		return nil, fmt.Errorf("%w: a snapshot at %d of %d bytes to a log with one at %d", ErrInvalid, mark.index, offer.Bytes, newest)
	}
	l.receipt.mu.Lock()
	defer l.receipt.mu.Unlock()
	if in := l.receipt.in; in != nil {
		if in.offer.same(offer) && in.sound() {
			return in, nil
		}
		l.receipt.in = nil
		in.discard()
	}
	in := &Incoming{log: l, offer: *offer, mark: mark, sum: sha256.New()}
	if in.file, err = l.opts.FS.Create(l.opts.path(receiptTmp)); err != nil {
		return nil, in.full(err)
	}
	in.w = newSnapshotWriter(in.file, in.mark.appendHead(nil, &l.opts), l.opts.ChunkBytes)
	l.receipt.in = in
	return in, nil
}

func markOf(meta *raftpb.SnapshotMetadata) (marker, error) {
	conf, err := proto.Marshal(meta.GetConfState())
	return marker{index: meta.GetIndex(), term: meta.GetTerm(), conf: conf}, err
}

// sound syncs what was written, and reports whether the file can be gone on with: after
// an error nobody knows what it holds.
func (in *Incoming) sound() bool { return in.whole || in.w.err == nil && in.sync() == nil }

// sync gives the file up after an error. A second sync could succeed without the
// bytes that the first one lost.
func (in *Incoming) sync() error {
	if in.safe == in.w.total {
		return nil
	}
	if err := in.file.Sync(); err != nil {
		in.w.err = err
		return in.full(err)
	}
	in.safe = in.w.total
	return nil
}

// full tells a shortage, which passes, from any other error.
func (in *Incoming) full(err error) error {
	if vfs.IsShortage(err) {
		return &FullError{File: in.log.opts.path(receiptTmp), Bytes: in.offer.Bytes, Err: err}
	}
	return fmt.Errorf("receive the snapshot at %d: %w", in.mark.index, err)
}

// Offset returns where the next chunk goes: how many bytes of the body are here.
func (in *Incoming) Offset() int64 { return int64(in.w.total) }

// Safe returns how many bytes are on the disk. What counts for a sender is this.
func (in *Incoming) Safe() int64 { return int64(in.safe) }

// Whole reports whether all of it is here, verified and durable.
func (in *Incoming) Whole() bool { return in.whole }

// Write takes the next chunk: Options.ChunkBytes of it, or less if it is the last. After an error
// of the disk the snapshot is dropped: nobody could go on with it, and it would take the room of
// the log.
func (in *Incoming) Write(chunk []byte) error {
	left := in.offer.Bytes - in.Offset()
	if in.whole || len(chunk) == 0 || int64(len(chunk)) != min(left, int64(in.w.chunk)) {
		return fmt.Errorf("%w: a chunk of %d bytes, %d are left of the snapshot at %d", ErrInvalid, len(chunk), left, in.mark.index)
	}
	err := in.add(chunk)
	if err != nil {
		in.Drop()
	}
	return err
}

func (in *Incoming) add(chunk []byte) error {
	if _, err := in.w.Write(chunk); err != nil {
		return in.full(err)
	}
	if len(in.w.buf)-in.w.start > chunkHead {
		in.w.flush() // the last one
	}
	if in.w.err != nil {
		return in.full(in.w.err)
	}
	_, _ = in.sum.Write(chunk)
	if in.w.total-in.safe >= syncBytes {
		return in.sync()
	}
	return nil
}

// Finish completes the file and reads all of it back: it is whole only if every byte
// on the disk is one that was offered. After an error the snapshot is dropped.
func (in *Incoming) Finish() error {
	if in.whole {
		return nil
	}
	err := in.finish()
	if err != nil {
		in.Drop()
	}
	return err
}

// finish checks the sum of what came, makes the file durable, and reads it back as a restart would.
// All of that must be over before raft hears of the snapshot, because the log that it replaces goes
// as soon as raft takes it.
func (in *Incoming) finish() error {
	if in.Offset() != in.offer.Bytes || !bytes.Equal(in.sum.Sum(nil), in.offer.Sum[:]) {
		return fmt.Errorf("%w: the snapshot at %d is not the one that was offered", ErrInvalid, in.mark.index)
	}
	if err := in.w.finish(); err != nil {
		return in.full(err)
	}
	if err := in.file.Sync(); err != nil {
		return in.full(err)
	}
	in.safe = in.w.total
	if err := in.verify(); err != nil {
		return err
	}
	in.whole = true
	return nil
}

// verify reads the file through an opening of its own, as a restart would.
func (in *Incoming) verify() error {
	r, err := in.log.opts.openSnapshotFile(receiptTmp, &in.mark)
	if err != nil {
		return err
	}
	sum := sha256.New()
	_, err = io.Copy(sum, r)
	if err = errors.Join(err, r.Close()); err == nil && !bytes.Equal(sum.Sum(nil), in.offer.Sum[:]) {
		err = r.damaged("it is not what was received")
	}
	return err
}

// Drop gives the snapshot up, for one that raft has no use for.
func (in *Incoming) Drop() {
	r := &in.log.receipt
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.in == in {
		r.in = nil
		in.discard()
	}
}

// DropIncoming gives up whatever was left of a snapshot for somebody to go on with. Nobody may be
// at work on it.
func (l *Log) DropIncoming() {
	l.receipt.mu.Lock()
	in := l.receipt.in
	l.receipt.mu.Unlock()
	if in != nil {
		in.Drop()
	}
}

// discard removes the file, if it can: Open removes it in any case.
func (in *Incoming) discard() {
	if in.file == nil {
		return
	}
	_ = in.file.Close()
	in.file = nil
	if !in.named {
		_ = in.log.opts.FS.Remove(in.log.opts.path(receiptTmp))
	}
}
