package transport

import (
	"net"

	"golang.org/x/sys/unix"
)

// drained reports whether a read of the socket would wait.
func drained(c *net.UDPConn) (empty bool) {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) {
		// The runtime is not told of a raw call, so the goroutine cannot lose its processor in it.
		_, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, fd, 0, 0, unix.MSG_PEEK|unix.MSG_DONTWAIT, 0, 0)
		empty = errno == unix.EAGAIN
	})
	return empty && err == nil
}
