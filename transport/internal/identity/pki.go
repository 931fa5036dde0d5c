package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"
)

// PKI is the user's own public key infrastructure, in the place of the authority that the
// secret makes. The secret still keeps clusters apart and seals gossip.
type PKI struct {
	// Config has this node's certificate, or a function that returns it, and RootCAs. ClientCAs
	// verify who dials; nil is RootCAs.
	Config *tls.Config
	// Name returns the node that a certificate is of.
	Name func(*x509.Certificate) (string, error)
}

// SPIFFE reads the name of a node from the one URI that a certificate has, as in
// spiffe://trust.domain/any/path/node/<name> (SPIFFE ID, section 2).
func SPIFFE(leaf *x509.Certificate) (string, error) {
	if len(leaf.URIs) != 1 || leaf.URIs[0].Scheme != "spiffe" {
		return "", fmt.Errorf("the certificate of %q has %d URIs, and not one of spiffe: %w", leaf.Subject, len(leaf.URIs), ErrRefused)
	}
	path := leaf.URIs[0].Path
	at := strings.LastIndex(path, "/node/")
	if at < 0 || strings.Contains(path[at+6:], "/") || path[at+6:] == "" {
		return "", fmt.Errorf("%s names no node: %w", leaf.URIs[0], ErrRefused)
	}
	return path[at+6:], nil
}

// Own returns the name in this node's certificate.
func (p *PKI) Own() (string, error) {
	leaf, err := p.leaf()
	if err != nil {
		return "", err
	}
	return p.Name(leaf)
}

// leaf returns this node's certificate. A function is asked for it as a TLS 1.3 handshake would,
// since it may choose by what the other end speaks.
func (p *PKI) leaf() (*x509.Certificate, error) {
	var cert *tls.Certificate
	var err error
	switch c := p.Config; {
	case len(c.Certificates) > 0:
		cert = &c.Certificates[0]
	case c.GetCertificate != nil:
		cert, err = c.GetCertificate(&tls.ClientHelloInfo{SupportedVersions: []uint16{tls.VersionTLS13}})
	case c.GetClientCertificate != nil:
		cert, err = c.GetClientCertificate(&tls.CertificateRequestInfo{Version: tls.VersionTLS13})
	}
	switch {
	case err != nil:
		return nil, err
	case cert == nil || len(cert.Certificate) == 0:
		return nil, errors.New("there is no certificate")
	case cert.Leaf != nil:
		return cert.Leaf, nil
	}
	return x509.ParseCertificate(cert.Certificate[0])
}

// side returns what the handshakes of one side begin with. A node is both, so whichever of the
// two functions for certificates there is serves for both.
func (p *PKI) side() *tls.Config {
	c := p.Config.Clone()
	if own := c.GetCertificate; own != nil && c.GetClientCertificate == nil && len(c.Certificates) == 0 {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return own(&tls.ClientHelloInfo{SupportedVersions: []uint16{tls.VersionTLS13}})
		}
	}
	if own := c.GetClientCertificate; own != nil && c.GetCertificate == nil && len(c.Certificates) == 0 {
		c.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return own(&tls.CertificateRequestInfo{Version: tls.VersionTLS13})
		}
	}
	return c
}

// options is how the chain of a peer is verified.
func (p *PKI) options(chain []*x509.Certificate, usage x509.ExtKeyUsage) x509.VerifyOptions {
	o := x509.VerifyOptions{Roots: p.Config.RootCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: time.Now()}
	if usage == x509.ExtKeyUsageClientAuth && p.Config.ClientCAs != nil {
		o.Roots = p.Config.ClientCAs
	}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	return o
}
