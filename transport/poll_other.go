//go:build !linux

package transport

import "net"

// drained is false where the socket is not polled.
func drained(*net.UDPConn) bool { return false }
