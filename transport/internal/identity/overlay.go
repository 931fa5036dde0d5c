package identity

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/netip"
	"reflect"
)

// current returns the user's configuration for one handshake: Config, changed by the result of its
// GetConfigForClient.
func (p *PKI) current(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if p.Config.GetConfigForClient == nil {
		return p.Config, nil
	}
	result, err := guarded(p, "GetConfigForClient", func() (*tls.Config, error) { return p.Config.GetConfigForClient(hello) })
	if err != nil {
		return nil, fmt.Errorf("no configuration from GetConfigForClient: %w", err)
	}
	if result == nil {
		return p.Config, nil
	}
	p.warnOfOverrides(result)
	return p.overlay(result), nil
}

// dialing returns the user's configuration for a connection to remote. crypto/tls has no hook that
// changes a client's authorities, and any node dials any other, so GetConfigForClient is asked here too.
func (p *PKI) dialing(ctx context.Context, remote netip.AddrPort) (*tls.Config, error) {
	base := p.Config
	if base.GetConfigForClient == nil {
		return base, nil
	}
	c, err := withHello(ctx, p, remote, p.current)
	if err != nil || c == base {
		return c, err
	}
	if base.GetClientCertificate != nil { // the result's certificate is meant for a server
		copyCertificate(c, base)
	}
	// The name in Config is checked with the chain, and a different one in the result after it.
	if host, verify := hostToVerify(c), c.VerifyConnection; hostToVerify(base) != "" && host != base.ServerName {
		c.ServerName, c.InsecureSkipVerify = base.ServerName, false
		c.VerifyConnection = func(cs tls.ConnectionState) error {
			if err := cs.PeerCertificates[0].VerifyHostname(host); host != "" && err != nil {
				return fmt.Errorf("%w: %w", ErrRefused, err)
			}
			return verify(cs)
		}
	}
	return c, nil
}

// overlay returns a copy of Config with the fields that result sets, and with the verification hooks
// of both. crypto/tls would use result alone, which drops every check that it does not repeat.
func (p *PKI) overlay(result *tls.Config) *tls.Config {
	base, c := p.Config, p.Config.Clone()
	// By reflection, so that a field of a later Go release is not dropped either.
	to := reflect.ValueOf(c).Elem()
	for field, value := range reflect.ValueOf(result.Clone()).Elem().Fields() {
		if field.IsExported() && !value.IsZero() && (value.Kind() != reflect.Slice || value.Len() > 0) {
			to.FieldByIndex(field.Index).Set(value)
		}
	}
	if hasCertificate(result) {
		copyCertificate(c, result)
	}
	if result.ServerName != "" {
		c.InsecureSkipVerify = result.InsecureSkipVerify
	}
	// ClientCAs that only repeat RootCAs follow them, or a retired authority could still dial.
	if result.ClientCAs == nil && base.ClientCAs.Equal(base.RootCAs) {
		c.ClientCAs = c.RootCAs
	}
	c.VerifyPeerCertificate = nil
	c.VerifyConnection = func(cs tls.ConnectionState) error {
		if err := p.runVerifiers(base, cs); err != nil {
			return err
		}
		return p.runVerifiers(result, cs)
	}
	return c
}

// copyCertificate copies all the fields that choose a certificate, because they are alternatives.
func copyCertificate(to, from *tls.Config) {
	to.Certificates, to.GetCertificate, to.GetClientCertificate = from.Certificates, from.GetCertificate, from.GetClientCertificate
	to.NameToCertificate = from.NameToCertificate //nolint:staticcheck // crypto/tls still reads it
}
