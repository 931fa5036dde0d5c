package identity

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime/debug"
	"sync"
)

// guarded calls one of the user's functions and turns its panic into an error: any peer can start a
// handshake, on a goroutine where the host could not recover. The first panic is logged.
func guarded[T any](p *PKI, hook string, call func() (T, error)) (result T, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%s panicked: %v", hook, r)
			if p.Logger != nil && !p.panicked.Swap(true) {
				p.Logger.Error("a TLS hook panicked and the connection was refused; further panics are not logged",
					"hook", hook, "err", err, "stack", string(debug.Stack()))
			}
		}
	}()
	return call()
}

// A node dials and accepts with one configuration, so it calls a hook of one side on behalf of the
// other. Only crypto/tls can make an argument whose Context method works, so the argument comes from
// a handshake in memory, which ends when the hook returns.

var errHookCalled = errors.New("the hook was called")

// withHello calls hook with the ClientHelloInfo of a connection with remote. Its ServerName is empty.
func withHello[T any](ctx context.Context, p *PKI, remote netip.AddrPort, hook func(*tls.ClientHelloInfo) (T, error)) (result T, err error) {
	server := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		hello.Conn = addressedConn{hello.Conn, udpAddr(p.Addr), udpAddr(remote)}
		result, err = hook(hello)
		return nil, errHookCalled
	}}
	if failed := p.shakeInMemory(ctx, &tls.Config{}, server); failed != nil {
		return result, failed
	}
	return result, err
}

// withRequest calls hook with the CertificateRequestInfo of a server that accepts any authority.
func (p *PKI) withRequest(ctx context.Context, hook func(*tls.CertificateRequestInfo) (*tls.Certificate, error)) (*tls.Certificate, error) {
	ca, err := standIn()
	if err != nil {
		return nil, err
	}
	server := &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{ca.cert.Raw}, PrivateKey: ca.key}},
		ClientAuth:   tls.RequireAnyClientCert,
	}
	var cert *tls.Certificate
	client := &tls.Config{GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		cert, err = hook(request)
		return nil, errHookCalled
	}}
	if failed := p.shakeInMemory(ctx, client, server); failed != nil {
		return nil, failed
	}
	return cert, err
}

// standIn is the server's certificate in a handshake in memory. Nothing trusts it.
var standIn = sync.OnceValues(func() (*authority, error) { return newAuthority("", make([]byte, ed25519.SeedSize)) })

// shakeInMemory runs a handshake until one side returns errHookCalled.
func (p *PKI) shakeInMemory(ctx context.Context, client, server *tls.Config) error {
	client.InsecureSkipVerify, client.MinVersion = true, tls.VersionTLS13
	if p.Protocol != "" {
		client.NextProtos = []string{p.Protocol}
	}
	a, b := net.Pipe()
	var clientErr error
	var wg sync.WaitGroup
	wg.Go(func() {
		clientErr = tls.Client(a, client).HandshakeContext(ctx)
		_ = a.Close()
	})
	serverErr := tls.Server(b, server).HandshakeContext(ctx)
	_ = b.Close()
	wg.Wait()
	if err := errors.Join(clientErr, serverErr); !errors.Is(err, errHookCalled) {
		return fmt.Errorf("prepare the argument of a TLS hook: %w", err)
	}
	return nil
}

// addressedConn has UDP addresses, like the Conn that quic-go passes to hooks.
type addressedConn struct {
	net.Conn
	local, remote net.Addr
}

func (c addressedConn) LocalAddr() net.Addr  { return c.local }
func (c addressedConn) RemoteAddr() net.Addr { return c.remote }

// udpAddr substitutes loopback for an address that is not known yet.
func udpAddr(addr netip.AddrPort) net.Addr {
	if !addr.IsValid() {
		return &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}
	}
	return net.UDPAddrFromAddrPort(addr)
}
