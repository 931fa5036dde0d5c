package wal

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/clatter-go/clatter/internal/vfs"
)

// Head of a segment, little endian.
//
//	0  segmentMagic
//	8  formatVersion
//	12 chain at the end of the segment before
//	16 bytes of the file
//	24 sequence, from 1 on
//	32 raft id
//	40 index of the first entry that was to come when the segment began
//	48 term of the entry before it
//	56 cluster
//	88 1 if the log begins anew here, behind an installed snapshot, else 0
//	92 CRC32C of the bytes before: the salt of the segment's frames
const (
	segmentMagic  = "clattwal"
	endMagic      = "clattend"
	formatVersion = 2
	segmentHead   = 96
	segmentTail   = 16

	segmentSuffix = ".wal"
	spareSuffix   = ".spare"
	tmpSuffix     = ".tmp"
	segmentTmp    = "segment" + tmpSuffix
)

// segment is one file of the log.
type segment struct {
	path  string
	file  vfs.File
	seq   uint64
	size  int64
	first uint64
	term  uint64 // of the entry before first
	chain uint32 // at its start
	salt  uint32 // sum of its head: what a file held before it was recycled never verifies in it
	fresh bool   // nothing before it is part of the log any more
	ended bool   // its tail says that there is a next one

	inherited bool // an earlier process has written it, and those writes may have failed

	replaced uint64 // the lowest index below first that a frame in it has, or 0; the log's mu guards it

	end    int64 // where the next frame goes; the log's mu guards it
	primed int64 // up to there the file needs no zeros: see prime
	soiled int64 // a write that found no room may have left something between end and there; 0 if none has
}

// room is where the frames of s must end.
func (s *segment) room() int64 { return s.size - segmentTail }

// tail is the last 16 bytes of a segment that has a successor; before that they are zero.
// It lies in one sector, so it is on disk whole or not at all. The salt makes it of no
// use in any other file.
func (s *segment) tail() []byte {
	b := append(make([]byte, 0, segmentTail), endMagic...)
	b = append(b, 0, 0, 0, 0)
	return binary.LittleEndian.AppendUint32(b, crc32.Update(s.salt, castagnoli, b))
}

// finish makes the tail durable. After an error ended says whether it was written.
func (s *segment) finish() error {
	if _, err := s.file.WriteAt(s.tail(), s.room()); err != nil {
		return err
	}
	s.ended = true
	return s.file.Sync()
}

const (
	primeBytes = 256 << 10
	// Behind larger frames the zeros would cost more than they save: all is written twice.
	primeBelow = primeBytes / 4
)

// prime writes zeros over the zeros behind a frame of n bytes at the end, to be synced with it. The
// first write to a block that is only reserved changes the file's extents, and its sync waits for the
// journal: twice as long for frames of 8 KB on ext4. So one sync pays that for many.
func (s *segment) prime(n int) error {
	from := s.end + int64(n)
	if from <= s.primed || n >= primeBelow {
		return nil
	}
	s.primed = min(from+primeBytes, s.room())
	return s.zeroPages(from, s.primed)
}

// zeroPages writes zeros page by page. Otherwise Linux caches them in large folios, and each small
// write walks all of one.
func (s *segment) zeroPages(from, end int64) error {
	for page := int64(len(zeros)); from < end; {
		to := min((from/page+1)*page, end)
		if _, err := s.file.WriteAt(zeros[:to-from], from); err != nil {
			return err
		}
		from = to
	}
	return nil
}

// reset fills the file of an earlier process with zeros, trusting neither its cached pages nor its blocks.
func (s *segment) reset() error {
	s.file.Uncache()
	return s.zeroPages(0, s.size)
}

// empty fills the file with zeros. It is synced here, or the append that uses it would wait for all
// of them.
func (s *segment) empty() error {
	if s.inherited {
		if err := s.reset(); err != nil {
			return err
		}
		return s.file.Sync()
	}

	if err := blank(s.file, 0, s.end); err != nil {
		return err
	}
	// The tail, which says that a segment follows. Between the frames and the tail nothing was
	// ever written.
	if err := blank(s.file, s.room(), s.size); err != nil {
		return err
	}
	return s.file.Sync()
}

// parseTail takes in what the end of the file says.
func (s *segment) parseTail(b []byte) error {
	s.ended = bytes.Equal(b[s.room():], s.tail())
	if !s.ended && !allZero(b[s.room():]) {
		return &CorruptError{File: s.path, Offset: s.room(), Reason: "the tail of the segment is neither zero nor what ends a segment"}
	}
	return nil
}

func segmentName(seq uint64) string { return fmt.Sprintf("%016x%s", seq, segmentSuffix) }

// numbered returns the number of a file name of 16 hexadecimal digits and the suffix.
func numbered(name, suffix string) (uint64, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok || len(digits) != 16 {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 16, 64)
	return n, err == nil
}

// appendHead writes the head and takes the salt from it.
func (s *segment) appendHead(b []byte, o *Options) []byte {
	at := len(b)
	b = append(b, segmentMagic...)
	b = binary.LittleEndian.AppendUint32(b, formatVersion)
	b = binary.LittleEndian.AppendUint32(b, s.chain)
	b = binary.LittleEndian.AppendUint64(b, uint64(s.size))
	b = binary.LittleEndian.AppendUint64(b, s.seq)
	b = binary.LittleEndian.AppendUint64(b, o.RaftID)
	b = binary.LittleEndian.AppendUint64(b, s.first)
	b = binary.LittleEndian.AppendUint64(b, s.term)
	b = append(b, o.Cluster[:]...)
	fresh := uint32(0)
	if s.fresh {
		fresh = 1
	}
	b = binary.LittleEndian.AppendUint32(b, fresh)
	s.salt = crc32.Checksum(b[at:], castagnoli)
	return binary.LittleEndian.AppendUint32(b, s.salt)
}

// parseSegmentHead reads the head of the file at path, and refuses what is not ours.
func parseSegmentHead(b []byte, path string, o *Options) (*segment, error) {
	damaged := func(reason string) error { return &CorruptError{File: path, Reason: reason} }
	if len(b) < segmentHead {
		return nil, damaged(fmt.Sprintf("the file has %d bytes", len(b)))
	}
	b = b[:segmentHead]
	if string(b[:8]) != segmentMagic {
		return nil, damaged("the file does not start as a segment")
	}
	s := &segment{path: path, salt: binary.LittleEndian.Uint32(b[92:])}
	if crc32.Checksum(b[:92], castagnoli) != s.salt {
		return nil, damaged("the head of the segment fails its checksum")
	}
	// Behind the checksum: a damaged number must send nobody to look for another program.
	if v := binary.LittleEndian.Uint32(b[8:]); v != formatVersion {
		return nil, fmt.Errorf("%s has format %d, this program knows %d: use the program that wrote it", path, v, formatVersion)
	}
	s.chain = binary.LittleEndian.Uint32(b[12:])
	s.size = int64(binary.LittleEndian.Uint64(b[16:]))
	s.seq = binary.LittleEndian.Uint64(b[24:])
	s.first = binary.LittleEndian.Uint64(b[40:])
	s.term = binary.LittleEndian.Uint64(b[48:])
	s.fresh = b[88] == 1
	return s, owned(path, binary.LittleEndian.Uint64(b[32:]), b[56:88], o)
}

// owned refuses a file of another replica.
func owned(path string, id uint64, cluster []byte, o *Options) error {
	if !bytes.Equal(cluster, o.Cluster[:]) {
		return fmt.Errorf("%s: %w: it belongs to cluster %x, not to %x: check the directory", path, ErrForeign, cluster[:4], o.Cluster[:4])
	}
	if id != o.RaftID {
		return fmt.Errorf("%s: %w: it belongs to raft id %x, not to %x: check the directory", path, ErrForeign, id, o.RaftID)
	}
	return nil
}
