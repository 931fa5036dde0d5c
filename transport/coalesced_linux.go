package transport

import (
	"encoding/binary"
	"net"

	"golang.org/x/sys/unix"
)

// receiveCoalesced asks the kernel to deliver consecutive datagrams of one sender in one piece
// (UDP generic receive offload), and reports whether it will.
func receiveCoalesced(c *net.UDPConn) (on bool) {
	raw, err := c.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { on = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_GRO, 1) == nil })
	}
	return on && err == nil
}

// segmentSize returns the size of the datagrams in a coalesced piece, of which the last may be
// shorter. It returns 0 for a single datagram.
func segmentSize(control []byte) int {
	for len(control) >= unix.SizeofCmsghdr {
		header, body, rest, err := unix.ParseOneSocketControlMessage(control)
		if err != nil {
			break
		}
		if header.Level == unix.IPPROTO_UDP && header.Type == unix.UDP_GRO && len(body) >= 4 {
			return int(binary.NativeEndian.Uint32(body))
		}
		control = rest
	}
	return 0
}
