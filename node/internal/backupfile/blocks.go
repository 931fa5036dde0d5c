package backupfile

import (
	"io"
	"net"
)

// BlockBytes is the size of a full block.
const BlockBytes = 256 << 10

// Blocks is a file in memory. A single slice would be copied whenever it grows. Such a copy cannot be
// preempted, so a garbage collection that waits for it pauses the whole process.
type Blocks struct {
	Parts [][]byte // all but the last have BlockBytes
	Size  int64
}

func (b *Blocks) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if b.Size%BlockBytes == 0 {
			b.Parts = append(b.Parts, make([]byte, 0, min(b.Size, BlockBytes)))
		}
		last := &b.Parts[len(b.Parts)-1]
		n := min(len(rest), BlockBytes-len(*last))
		*last, rest, b.Size = append(*last, rest[:n]...), rest[n:], b.Size+int64(n)
	}
	return len(p), nil
}

// Drain returns a reader that drops each block once it is read, so that a backup and its decoded state
// are not in memory together. b is empty afterwards.
func (b *Blocks) Drain() io.Reader {
	parts := net.Buffers(b.Parts)
	*b = Blocks{}
	return &parts
}
