//go:build !linux

package transport

import "net"

func followRoutes([]byte, *net.UDPAddr) {}
