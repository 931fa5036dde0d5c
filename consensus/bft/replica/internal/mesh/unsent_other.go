//go:build !linux

package mesh

import "net"

func limitUnsent(net.Conn) {}
