//go:build !linux

package transport

import "net"

// limitBackoff does nothing: only Linux can limit the pause between a socket's retransmissions.
func limitBackoff(net.Conn) {}
