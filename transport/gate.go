package transport

import (
	"context"
	"crypto/x509"
)

// Identity is what TLS proved about a node.
type Identity struct {
	Name        string
	Certificate *x509.Certificate // the verified leaf; nil without [Config].TLS
}

// Gate decides which calls and streams pass. what is a method or the name of a [Class], and req is
// the request of a call. Its methods are called concurrently.
type Gate interface {
	// Incoming is asked before a handler runs. The caller of a method gets its error as a
	// [RemoteError] with the code [Invalid], and a stream is reset.
	Incoming(from Identity, what string, req []byte) error
	// Outgoing is asked before anything is sent. Its error is that of the call or of Open.
	Outgoing(to Identity, what string, req []byte) error
}

type linkKey struct{}

// IdentityOf returns the peer of a handler's context, or of the context that [Transport.CallIf]
// passes to allow. It reports false for any other context.
func IdentityOf(ctx context.Context) (Identity, bool) {
	l, ok := ctx.Value(linkKey{}).(*link)
	if !ok {
		return Identity{}, false
	}
	return l.identity(), true
}

// Identify returns the identity of a peer, and connects to it if there is no connection. The errors
// are those of Open.
func (t *Transport) Identify(ctx context.Context, name string) (Identity, error) {
	l, err := t.connect(ctx, target{name: name}, ctl)
	if err != nil {
		return Identity{}, err
	}
	return l.identity(), nil
}

// Own returns the identity that a node with this configuration presents now.
func (c *Config) Own() (Identity, error) {
	if c.TLS == nil {
		return Identity{Name: c.Name}, nil
	}
	leaf, err := c.pki().Leaf()
	return Identity{Name: c.Name, Certificate: leaf}, err
}

// Aside reports whether the stream runs on the connection for large transfers.
func (s *Stream) Aside() bool { return s.link.purpose == bulk }

// identity relies on parseHello, which refuses a name that is not the certificate's.
func (l *link) identity() Identity { return Identity{Name: l.peer.Name, Certificate: l.certificate} }

func (l *link) context(ctx context.Context) context.Context {
	return context.WithValue(ctx, linkKey{}, l)
}

func (l *link) admitIncoming(what string, req []byte) error {
	if l.t.cfg.Gate == nil {
		return nil
	}
	return l.t.cfg.Gate.Incoming(l.identity(), what, req)
}

func (l *link) admitOutgoing(what string, req []byte) error {
	if l.t.cfg.Gate == nil {
		return nil
	}
	return l.t.cfg.Gate.Outgoing(l.identity(), what, req)
}
