package vfs

import (
	"bytes"
	"errors"
)

const (
	repairPage = 4 << 10 // bytes that are compared and rewritten together
	repairRead = 1 << 20 // bytes of one read, at most

	alignedBytes = 64 << 10 // Go aligns buffers from this size on as direct I/O needs them
)

var errUnrepaired = errors.New("after an earlier disk error, writes to the file do not reach the disk: " +
	"stop other programs that have it open and start again, or else remount the file system")

// Repair makes want, the contents that the caller has read from the start of f, durable, and makes f
// safe to write. It reports whether the disk held anything else, which means that an earlier write
// has failed. An intact file is synced once and not written, so it needs no free space.
//
// Linux keeps the pages of a failed fsync in its cache and marks them as clean. Recent ext4 also loses
// everything that is later written through such a page, if its block had never been written before. So
// Repair reads the file past the cache, rewrites the pages that differ, and drops the cached ones.
//
// If Repair is interrupted, the file is no worse than a reboot would have left it. It has these limits:
//
//   - Reading past the cache needs Linux 6.1 and a file system with direct I/O. Elsewhere Repair drops the
//     pages first, so a crash before it has rewritten them has the effect of a reboot.
//   - The kernel does not drop pages that another program has mapped into memory. Repair then fails, but
//     only if it can see that they differ from the disk.
//   - Outside Linux, the start of a node only writes the last frame of its log again.
func Repair(f File, want []byte) (repaired bool, err error) {
	if err := f.Sync(); err != nil {
		return false, err
	}

	// This is enough on most systems. If the disk still fails, the cache keeps the only good copy.
	missing, direct := missingPages(f.ReadDisk, want)
	if !direct {
		missing = nil
	}
	if err := rewrite(f, want, missing); err != nil {
		return false, err
	}

	// On recent ext4, the failed pages lose all writes until they are dropped. That includes pages
	// of zeros, which do not differ from the disk yet.
	f.Uncache()
	if direct && len(missing) == 0 {
		return false, nil
	}

	dropped, _ := missingPages(f.ReadAt, want) // want is the last copy of an unreadable page, too
	if err := rewrite(f, want, dropped); err != nil {
		return false, err
	}

	// The kernel keeps pages that another program has mapped.
	if left, ok := missingPages(f.ReadDisk, want); ok && len(left) > 0 {
		return false, errUnrepaired
	}
	return len(missing)+len(dropped) > 0, nil
}

// missingPages returns the offsets of the pages of want that read does not return, and whether it could read all of them.
func missingPages(read func(b []byte, at int64) (int, error), want []byte) (offsets []int, readAll bool) {
	buf := make([]byte, min((len(want)/alignedBytes+1)*alignedBytes, repairRead))
	readAll = true

	for from := 0; from < len(want); from += len(buf) {
		to := min(from+len(buf), len(want))
		n, _ := read(buf, int64(from))
		readAll = readAll && from+n >= to

		for at := from; at < to; at += repairPage {
			if !bytes.HasPrefix(buf[min(at-from, n):n], pageAt(want, at)) {
				offsets = append(offsets, at)
			}
		}
	}
	return offsets, readAll
}

func rewrite(f File, want []byte, offsets []int) error {
	if len(offsets) == 0 {
		return nil
	}

	for _, at := range offsets {
		if _, err := f.WriteAt(pageAt(want, at), int64(at)); err != nil {
			return err
		}
	}
	return f.Sync()
}

func pageAt(b []byte, at int) []byte { return b[at:min(at+repairPage, len(b))] }
