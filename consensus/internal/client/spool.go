package client

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"

	"github.com/clatter-go/clatter/internal/vfs"
)

var spools atomic.Uint64 // numbers the files of this process

// spool holds a copy of the state until all of it has arrived: in a file without a name if the disk
// allows that, and otherwise in memory.
type spool struct {
	file   vfs.File // has the first stored bytes; nil if there is none
	stored int64
	rest   [][]byte // from the first failed write on
}

func newSpool(fsys vfs.FS, dir string) *spool {
	if dir == "" {
		return &spool{}
	}
	if fsys == nil {
		fsys = vfs.OS()
	}
	path := filepath.Join(dir, fmt.Sprintf("copy-%d.tmp", spools.Add(1)))
	file, err := fsys.Create(path)
	if err != nil {
		return &spool{}
	}
	_ = fsys.Remove(path) // now, so that a crash leaves nothing behind
	return &spool{file: file}
}

func (s *spool) add(b []byte) {
	if s.file != nil && len(s.rest) == 0 {
		if _, err := s.file.WriteAt(b, s.stored); err == nil {
			s.stored += int64(len(b))
			return
		}
	}
	s.rest = append(s.rest, bytes.Clone(b))
}

func (s *spool) writeTo(w io.Writer) error {
	if s.stored > 0 {
		if _, err := io.CopyN(w, io.NewSectionReader(s.file, 0, s.stored), s.stored); err != nil {
			return err
		}
	}
	for _, b := range s.rest {
		if _, err := w.Write(b); err != nil {
			return err
		}
	}
	return nil
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close() // nothing in it is needed any more
	}
}
