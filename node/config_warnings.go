package node

import (
	"net"
	"net/netip"
	"strings"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/placeholder"
)

// warnOfLiteralPaths logs paths that look as if a shell was expected to process them. They are valid
// and may hold data, so they are neither changed nor refused.
func (c *Config) warnOfLiteralPaths() {
	for _, p := range [...]struct{ field, path string }{{"Dir", c.Dir}, {"SecretFile", c.SecretFile}} {
		if address.Trim(p.path) != p.path || p.path == "~" || strings.HasPrefix(p.path, "~/") || strings.HasPrefix(p.path, `~\`) || placeholder.Is(p.path) {
			c.Logger.Warn(p.field+" is used literally: white space and quotes around it are part of the path, and ~ is not expanded, nor are variables", "path", display.Quote(p.path))
		}
	}
}

// warnOfUnheardAdvertise logs an advertised address that reaches the socket only through a proxy or NAT.
func (c *Config) warnOfUnheardAdvertise(local net.Addr, advertise netip.AddrPort) {
	socket, err := netip.ParseAddrPort(local.String())
	if err != nil {
		return
	}
	var differs string
	switch ip := socket.Addr().Unmap(); {
	case ip != netip.IPv6Unspecified() && ip.Is4() != advertise.Addr().Is4(): // [::] hears both versions
		differs = "IP version"
	case ip == advertise.Addr() && socket.Port() != advertise.Port():
		differs = "port"
	default:
		return
	}
	c.Logger.Warn("Advertise has another "+differs+" than Listen: peers cannot reach this node unless that address is forwarded to it",
		"advertise", advertise.String(), "listen", socket.String())
}
