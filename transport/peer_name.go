package transport

import (
	"crypto/x509"

	"github.com/clatter-go/clatter/transport/internal/identity"
)

// DefaultPeerName is the default of [Config].PeerName. It returns NAME for a certificate whose only
// URI is spiffe://DOMAIN/.../node/NAME.
func DefaultPeerName(leaf *x509.Certificate) (string, error) { return identity.SPIFFE(leaf) }
