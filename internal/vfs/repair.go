package vfs

import "bytes"

const (
	repairPage = 4 << 10 // bytes that are compared and rewritten together
	repairRead = 1 << 20 // bytes of one read, at most

	alignedBytes = 64 << 10 // Go aligns buffers from this size on as direct I/O needs them
)

// Repair makes want, the contents that the caller has read from the start of f, durable, and makes f
// safe to write. It reports whether the disk held anything else, which means that an earlier write
// has failed. An intact file is synced once and not written, so it needs no free space.
//
// If Repair is interrupted, the file is no worse than a reboot would have left it.
func Repair(f File, want []byte) (repaired bool, err error) {
	if err := f.Sync(); err != nil {
		return false, err
	}
	missing := missingPages(f, want)

	// This is enough on most systems. If the disk still fails, the cache keeps the only good copy.
	if err := rewrite(f, want, missing); err != nil {
		return false, err
	}

	// On recent ext4, the failed pages lose all writes until they are dropped. That includes pages
	// of zeros, which do not differ from the disk yet.
	f.Uncache()
	return len(missing) > 0, rewrite(f, want, missing)
}

// missingPages returns the offsets of the pages of want that the disk does not have, or cannot read.
func missingPages(f File, want []byte) (offsets []int) {
	buf := make([]byte, min((len(want)/alignedBytes+1)*alignedBytes, repairRead))
	for from := 0; from < len(want); from += len(buf) {
		n, _ := f.ReadDisk(buf, int64(from))

		for at := from; at < min(from+len(buf), len(want)); at += repairPage {
			if !bytes.HasPrefix(buf[min(at-from, n):n], pageAt(want, at)) {
				offsets = append(offsets, at)
			}
		}
	}
	return offsets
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
