//go:build !linux

package transport

import "net"

func receiveCoalesced(*net.UDPConn) bool { return false }

func segmentSize([]byte) int { return 0 }
