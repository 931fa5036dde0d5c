package vfs

import (
	"bytes"
	"maps"
)

// failedSector is the state in which a failed sync leaves a cached sector of a [Mem].
type failedSector uint8

const (
	// onlyCached differs from the disk until it is written and synced again.
	onlyCached failedSector = iota + 1
	// losesWrites follows a failed first write on recent ext4. The block stays marked as unwritten, and
	// later syncs of the cached page succeed without changing that, so the disk still reads as zeros.
	losesWrites
)

// staleByte stands for the data of a deleted file.
const staleByte = 0xdb

// ExposeStaleBlocks imitates older ext4, where a block whose first write has failed counts as written
// and holds the data of a deleted file. By default, such a block loses all writes while it is cached.
func (m *Mem) ExposeStaleBlocks() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stale = true
}

// failSync marks the dirty sectors as clean without storing them.
func (i *inode) failSync(exposeStale bool) {
	if i.failed == nil {
		i.failed = map[int64]failedSector{}
	}

	for sector := range i.dirty {
		from, to := sector*SectorBytes, min((sector+1)*SectorBytes, i.size)
		switch {
		case to <= from: // truncated
		case sector < int64(len(i.written)) && i.written[sector]:
			i.failed[sector] = onlyCached
		case exposeStale:
			i.failed[sector] = onlyCached
			i.markWritten(sector)
			i.safe, i.safeSize = i.extend(i.safe, to), max(i.safeSize, to)
			copy(i.safe[from:to], bytes.Repeat([]byte{staleByte}, SectorBytes))
		default:
			i.failed[sector] = losesWrites
		}
	}
	clear(i.dirty)
}

func (i *inode) markWritten(sector int64) {
	if missing := sector + 1 - int64(len(i.written)); missing > 0 {
		i.written = append(i.written, make([]bool, missing)...)
	}
	i.written[sector] = true
}

// freeSectors forgets the sectors beyond size, because truncation frees their pages and blocks.
func (i *inode) freeSectors(size int64) {
	kept := taken(size) / SectorBytes
	i.written = i.written[:min(kept, int64(len(i.written)))]
	maps.DeleteFunc(i.failed, func(sector int64, _ failedSector) bool { return sector >= kept })
}

// ReadDisk differs from ReadAt only in the sectors whose sync has failed.
func (f *memFile) ReadDisk(b []byte, at int64) (int, error) {
	n, err := f.ReadAt(b, at)

	f.mem.mu.Lock()
	defer f.mem.mu.Unlock()
	for sector := range f.ino.failed {
		var stored [SectorBytes]byte
		copy(stored[:], sectorOf(f.ino.safe, sector))
		if from := sector*SectorBytes - at; from > -SectorBytes && from < int64(n) {
			copy(b[max(from, 0):n], stored[max(-from, 0):])
		}
	}
	return n, err
}

// Uncache gives the sectors whose sync has failed the contents of the disk. As on Linux, dirty ones stay.
func (f *memFile) Uncache() {
	_ = f.do(OpLook, func() error {
		for sector := range f.ino.failed {
			if f.ino.dirty[sector] {
				continue
			}

			f.ino.bytes = f.ino.extend(f.ino.bytes, min((sector+1)*SectorBytes, f.ino.size))
			cached := sectorOf(f.ino.bytes, sector)
			clear(cached)
			copy(cached, sectorOf(f.ino.safe, sector))
			delete(f.ino.failed, sector)
		}
		return nil
	})
}

// sectorOf returns the part of a sector that lies within b.
func sectorOf(b []byte, sector int64) []byte {
	size := int64(len(b))
	return b[min(sector*SectorBytes, size):min((sector+1)*SectorBytes, size)]
}
