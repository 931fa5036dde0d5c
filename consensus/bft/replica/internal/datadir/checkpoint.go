package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/vfs"
)

const (
	checkpointPrefix = "checkpoint-"
	// keptCheckpoints leaves a replica that fetches the newest one two intervals
	// before the blocks after it are pruned.
	keptCheckpoints = 3
	maxPreamble     = 64 << 10
)

// Checkpoint describes a checkpoint file, which is this preamble and then the state.
type Checkpoint struct {
	Height int64
	Size   int64  // of the state
	Header []byte // the engine's state after the block, with the state's SHA-256; equal on all replicas
	Commit []byte // the votes that decided the block
}

// Append appends the preamble, which is also how a checkpoint is offered to a peer.
func (c Checkpoint) Append(b []byte) []byte {
	p := binary.BigEndian.AppendUint64(nil, uint64(c.Height))
	p = binary.BigEndian.AppendUint64(p, uint64(c.Size))
	p = binary.BigEndian.AppendUint32(p, uint32(len(c.Header)))
	p = binary.BigEndian.AppendUint32(p, uint32(len(c.Commit)))
	return append(b, seal(append(append(p, c.Header...), c.Commit...))...)
}

// CutCheckpoint decodes the preamble at the start of b.
func CutCheckpoint(b []byte) (c Checkpoint, rest []byte, ok bool) {
	const fixed = 24
	if len(b) < fixed {
		return c, nil, false
	}
	header, commit := int64(binary.BigEndian.Uint32(b[16:])), int64(binary.BigEndian.Uint32(b[20:]))
	end := fixed + header + commit + 4
	if end > int64(min(len(b), maxPreamble)) {
		return c, nil, false
	}
	if _, ok := unseal(b[:end]); !ok {
		return c, nil, false
	}
	c = Checkpoint{
		Height: int64(binary.BigEndian.Uint64(b)),
		Size:   int64(binary.BigEndian.Uint64(b[8:])),
		Header: slices.Clone(b[fixed : fixed+header]),
		Commit: slices.Clone(b[fixed+header : end-4]),
	}
	return c, b[end:], c.Height > 0 && c.Size >= 0
}

func checkpointName(height int64) string { return fmt.Sprintf("%s%020d", checkpointPrefix, height) }

// findCheckpoints passes over a file with a corrupt preamble, since an older
// checkpoint or another replica can take its place.
func (d *Dir) findCheckpoints() error {
	names, err := d.fs.List(d.path)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !strings.HasPrefix(name, checkpointPrefix) {
			continue
		}
		f, err := d.fs.Open(d.Path(name))
		if err != nil {
			return err
		}
		buf := make([]byte, maxPreamble)
		n, err := f.ReadAt(buf, 0)
		_ = f.Close()
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if c, _, ok := CutCheckpoint(buf[:n]); ok && name == checkpointName(c.Height) {
			d.checkpoints = append(d.checkpoints, c)
		}
	}
	return nil
}

// Checkpoints returns the stored checkpoints, oldest first.
func (d *Dir) Checkpoints() []Checkpoint {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.checkpoints)
}

// SaveCheckpoint stores a checkpoint as the newest, and removes those that are no longer needed.
func (d *Dir) SaveCheckpoint(c Checkpoint, state []byte) error {
	if err := vfs.WriteFile(d.fs, d.Path(checkpointName(c.Height)), append(c.Append(nil), state...)); err != nil {
		return err
	}
	d.mu.Lock()
	d.checkpoints = append(slices.DeleteFunc(d.checkpoints, func(o Checkpoint) bool { return o.Height >= c.Height }), c)
	d.checkpoints = d.checkpoints[max(0, len(d.checkpoints)-keptCheckpoints):]
	d.mu.Unlock()

	keep := map[string]bool{}
	for _, c := range d.Checkpoints() {
		keep[checkpointName(c.Height)] = true
	}
	names, err := d.fs.List(d.path)
	for _, name := range names {
		if strings.HasPrefix(name, checkpointPrefix) && !keep[name] {
			_ = d.fs.Remove(d.Path(name)) // tried again after the next checkpoint
		}
	}
	return err
}

// State reads a checkpoint's state. It stays readable when the file is removed.
type State struct {
	*io.SectionReader
	io.Closer
	Height int64
}

// OpenState opens the state of the checkpoint at a height. The caller checks its hash.
func (d *Dir) OpenState(height int64) (*State, error) {
	for _, c := range d.Checkpoints() {
		if c.Height != height {
			continue
		}
		f, err := d.fs.Open(d.Path(checkpointName(height)))
		if err != nil {
			return nil, err
		}
		return &State{io.NewSectionReader(f, int64(len(c.Append(nil))), c.Size), f, height}, nil
	}
	return nil, fs.ErrNotExist
}
