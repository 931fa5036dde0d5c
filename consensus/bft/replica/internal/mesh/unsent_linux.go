package mesh

import (
	"net"
	"syscall"
)

// limitUnsent keeps a backlog in the link's queues. In the kernel's, no frame can overtake it.
func limitUnsent(conn net.Conn) {
	const tcpNotSentLowat = 25
	if c, ok := conn.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			// The link works without it.
			_ = raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpNotSentLowat, writeBytes) })
		}
	}
}
