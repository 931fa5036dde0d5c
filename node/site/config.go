package site

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
)

// Limits of a federation.
const (
	MaxSites    = 32
	MaxGateways = 8    // of one site
	MaxStreams  = 1024 // of one gateway; a node has one for each site that it calls
)

// GatewayService is the service under which gateways register in their own site. With
// node.Config.Authorize, registering it needs the action admin. No other site can register it.
const GatewayService = "clatter-gateway"

// Config configures a gateway.
type Config struct {
	// Site names this cluster: a DNS label, in which case is ignored. It is the same on all gateways
	// of the cluster. With the node's name it has at most 62 bytes.
	Site string

	// Federation names the network of gateways, in the form of node.Config.Cluster. Gateways of
	// another name are refused. The default is "clatter-wan".
	Federation string

	// Listen is the gateway's own UDP address, and Advertise is what other gateways dial. They work as
	// in node.Config. The default is a free port on loopback.
	Listen, Advertise string

	// Join names gateways of other sites, in the forms of node.Config.Join. It may include this one.
	Join []string

	// Secret or SecretFile is shared by all gateways of the federation, as in node.Config. It should
	// differ from the secret of every site.
	Secret, SecretFile string

	// TLS and PeerName work as in node.Config. The certificate must be of the name "<site>.<node>".
	TLS      *tls.Config
	PeerName func(*x509.Certificate) (string, error)

	// Export is what other sites may do here. It should be the same on all gateways of the cluster.
	// The default is nothing.
	Export Export
}

// normalize fills in defaults and returns every fault that does not concern the socket.
func (c *Config) normalize(nodeName, cluster string) error {
	var errs []error
	bad := func(field, format string, args ...any) {
		errs = append(errs, &node.ConfigError{Field: field, Reason: fmt.Sprintf(format, args...)})
	}
	given := c.Site
	c.Site, c.Federation = normalName(c.Site), cmp.Or(address.Trim(c.Federation), "clatter-wan")
	switch {
	case c.Site == "":
		bad("Site", "it is empty: name this site, as in \"fra\"")
	case !isLabel(c.Site):
		bad("Site", "%s: %s", display.Quote(given), labelRule)
	case len(c.Site)+len(nodeName) > 62:
		bad("Site", "%s and the node's name %s have %d bytes together: use at most 62", c.Site, nodeName, len(c.Site)+len(nodeName))
	}
	if c.Federation == cluster {
		bad("Federation", "%s is the name of this cluster: the gateways' network needs another", display.Quote(cluster))
	}
	if len(c.Join) > 0 && len(address.Seeds(c.Join...)) == 0 {
		bad("Join", "all elements are empty, as from an unset variable: use host:port, or no elements if the other gateways join this one")
		c.Join = nil
	}
	c.Export = c.Export.normalized(bad)
	return errors.Join(errs...)
}

// renameFields rewrites the errors of a node.Config for the fields of a Config.
func renameFields(err error) error {
	switch e := err.(type) { //nolint:errorlint // it walks the tree of joined errors itself
	case *node.ConfigError:
		switch e.Field {
		case "Cluster":
			e.Field = "Federation"
		case "Name":
			e.Field, e.Reason = "TLS", "a gateway is named <site>.<node>, here "+e.Reason
		}
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			_ = renameFields(inner)
		}
	}
	return err
}

const labelRule = "use 1 to 63 letters, digits and inner hyphens"

func normalName(name string) string { return strings.ToLower(address.Trim(name)) }

func isLabel(s string) bool {
	return s != "" && len(s) <= 63 && s[0] != '-' && s[len(s)-1] != '-' &&
		!strings.ContainsFunc(s, func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-' })
}
