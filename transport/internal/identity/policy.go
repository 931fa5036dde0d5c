package identity

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"strings"
)

// publicKey shows crypto/tls a key without calling its owner's signer.
type publicKey struct {
	crypto.Signer
	key crypto.PublicKey
}

// Public implements [crypto.Signer].
func (p publicKey) Public() crypto.PublicKey { return p.key }

// checkPolicy returns an error if the GODEBUG setting tlsauth forbids the certificate's key. Every handshake would
// fail, and look as if the peer had another secret.
func checkPolicy(leaf *x509.Certificate) error {
	request := tls.CertificateRequestInfo{Version: tls.VersionTLS13}
	err := request.SupportsCertificate(&tls.Certificate{PrivateKey: publicKey{key: leaf.PublicKey}})

	// The request allows no signature scheme, so there is always an error. That of the policy has no exported type.
	if err != nil && strings.Contains(err.Error(), "GODEBUG") {
		return err
	}
	return nil
}
