package archive

import (
	"io"
	"net"
)

const blockBytes = 256 << 10

// blocks is a file in memory. A single slice would be copied whenever it grows. Such a copy cannot be
// preempted, so a garbage collection that waits for it pauses the whole process.
type blocks struct {
	parts [][]byte // all but the last have blockBytes
	size  int64
}

func (b *blocks) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if b.size%blockBytes == 0 {
			b.parts = append(b.parts, make([]byte, 0, min(b.size, blockBytes)))
		}
		last := &b.parts[len(b.parts)-1]
		n := min(len(rest), blockBytes-len(*last))
		*last, rest, b.size = append(*last, rest[:n]...), rest[n:], b.size+int64(n)
	}
	return len(p), nil
}

func (b *blocks) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		at := offset + int64(n)
		if at >= b.size {
			return n, io.EOF
		}
		n += copy(p[n:], b.parts[at/blockBytes][at%blockBytes:])
	}
	return n, nil
}

func (b *blocks) reader() *io.SectionReader { return io.NewSectionReader(b, 0, b.size) }

// drain returns a reader that drops each block once it is read, so that a backup and its decoded state
// are not in memory together. b is empty afterwards.
func (b *blocks) drain() io.Reader {
	parts := net.Buffers(b.parts)
	*b = blocks{}
	return &parts
}
