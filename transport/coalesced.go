package transport

import "golang.org/x/net/ipv4"

const (
	coalescedPieces = 4        // read by one system call
	coalescedBytes  = 64 << 10 // of the largest piece
	controlBytes    = 128      // as in quic-go: enough for the ECN bits, the local address and the segment size
)

// coalesced reads a socket on which the kernel joins datagrams, and takes them apart again. That
// spares the kernel most of its work for each datagram of a large write. quic-go cannot read such a
// socket itself.
type coalesced struct {
	socket *ipv4.PacketConn
	pieces []ipv4.Message
	unread []ipv4.Message // of pieces
	offset int            // of the next datagram in unread[0]
}

func newCoalesced(socket *ipv4.PacketConn) *coalesced {
	c := &coalesced{socket: socket, pieces: make([]ipv4.Message, coalescedPieces)}
	for i := range c.pieces {
		c.pieces[i] = ipv4.Message{Buffers: [][]byte{make([]byte, coalescedBytes)}, OOB: make([]byte, controlBytes)}
	}
	return c
}

// ReadBatch fills each message with one datagram. One that does not fit is cut, as by a socket.
func (c *coalesced) ReadBatch(ms []ipv4.Message, flags int) (n int, err error) {
	if len(c.unread) == 0 {
		got, err := c.socket.ReadBatch(c.pieces, flags)
		if err != nil {
			return 0, err
		}
		c.unread = c.pieces[:got]
	}
	for ; n < len(ms) && len(c.unread) > 0; n++ {
		piece, m := &c.unread[0], &ms[n]
		end := piece.N
		if size := segmentSize(piece.OOB[:piece.NN]); size > 0 {
			end = min(c.offset+size, end)
		}
		m.N = copy(m.Buffers[0], piece.Buffers[0][c.offset:end])
		m.NN, m.Addr, m.Flags = copy(m.OOB, piece.OOB[:piece.NN]), piece.Addr, piece.Flags
		c.offset = end
		if end == piece.N {
			c.unread, c.offset = c.unread[1:], 0
		}
	}
	return n, nil
}
