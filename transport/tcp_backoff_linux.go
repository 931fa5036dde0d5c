package transport

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxRetransmitMillis is the longest pause between retransmissions. Linux accepts no lower value.
const maxRetransmitMillis = 1000

// limitBackoff makes c resume soon after an outage. By default the kernel doubles its pause between retransmissions,
// so that an outage of just over 3 s silences c for more than 6 s, which costs leases. Each end must do this for
// its own direction. Kernels before Linux 6.15 refuse the option, and keep their default.
func limitBackoff(c net.Conn) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return
	}

	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS, maxRetransmitMillis)
	})
}
