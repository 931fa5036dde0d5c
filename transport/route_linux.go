package transport

import (
	"encoding/binary"
	"net"

	"golang.org/x/sys/unix"
)

// followRoutes removes the interface from the control messages of an outgoing packet, and keeps the
// source address. On a wildcard socket quic-go answers through the interface of arrival, which need
// not be on the route back. A link-local address keeps its interface, because it is valid only there.
func followRoutes(control []byte, to *net.UDPAddr) {
	for len(control) >= unix.SizeofCmsghdr {
		header, body, rest, err := unix.ParseOneSocketControlMessage(control)
		if err != nil {
			return
		}
		control = rest
		var index []byte
		var from net.IP
		switch {
		case header.Level == unix.IPPROTO_IP && header.Type == unix.IP_PKTINFO && len(body) >= unix.SizeofInet4Pktinfo:
			index, from = body[:4], body[4:8]
		case header.Level == unix.IPPROTO_IPV6 && header.Type == unix.IPV6_PKTINFO && len(body) >= unix.SizeofInet6Pktinfo:
			from, index = body[:16], body[16:20]
		default:
			continue
		}
		// A connection reuses its buffer, so only its first packet writes to it.
		if binary.NativeEndian.Uint32(index) != 0 && !from.IsLinkLocalUnicast() && !to.IP.IsLinkLocalUnicast() {
			clear(index)
		}
		return
	}
}
