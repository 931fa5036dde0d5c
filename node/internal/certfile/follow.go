package certfile

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node/internal/conffile"
	"github.com/clatter-go/clatter/transport"
)

// origins has the origin of each result of Load that is still in use. The key is a weak pointer to its
// leaf certificate, which clones share. Programs get that result from node.ConfigFromEnv and may change it
// or serve HTTPS with it, so it cannot carry hooks of ours.
var origins sync.Map

type origin struct {
	file  conffile.File[*tls.Config] // without Initial, which would keep the key alive
	roots *x509.CertPool             // as they were read
}

// Load reads the files for [Follow], or returns nil if none is set. names is as for [Paths.Open].
func (f Paths) Load(names Paths) (*tls.Config, error) {
	if f == (Paths{}) {
		return nil, nil
	}
	if f.CA == "" || f.Cert == "" || f.Key == "" {
		return nil, fmt.Errorf("%s, %s and %s are needed together", names.CA, names.Cert, names.Key)
	}
	file, err := f.Open(names)
	if err != nil {
		return nil, err
	}
	config, leaf := file.Initial, file.Initial.Certificates[0].Leaf
	file.Initial = nil
	origins.Store(weak.Make(leaf), origin{*file, config.RootCAs.Clone()})
	runtime.AddCleanup(leaf, origins.Delete, any(weak.Make(leaf)))
	return config, nil
}

// Follow replaces a wire.TLS that came from Load, so that each new connection gets the last good version
// of the files, until stop is called. What the program has changed takes precedence: its own RootCAs stay,
// and with its own certificate or a function for one, nothing is reloaded. files and name are as for
// [Watch], which also covers a certificate that is not reloaded.
func Follow(wire *transport.Config, files *conffile.Files, name string) (stop func()) {
	base := wire.TLS
	if !hasFixedCertificates(base) {
		return func() {}
	}

	found, _ := origins.Load(weak.Make(base.Certificates[0].Leaf))
	from, ok := found.(origin) // a copy, because several nodes may start with one configuration
	first := &tls.Config{Certificates: base.Certificates, RootCAs: base.RootCAs}
	if !ok || len(base.Certificates) > 1 {
		return Watch(files, name, wire.Logger, func() *tls.Config { return first })
	}

	from.file.Initial = first
	ownRoots := !from.roots.Equal(base.RootCAs)

	// A node need not trust its own issuer. If it does at first, all later files must.
	leaf := base.Certificates[0].Leaf
	trusted := verify(base, time.Now()) == nil || verify(base, leaf.NotAfter) == nil
	prepare := func(next *tls.Config) error {
		if ownRoots {
			next.RootCAs = base.RootCAs
		}
		if certified, err := (&transport.Config{TLS: next, PeerName: wire.PeerName}).Certified(); err != nil {
			return err
		} else if certified != wire.Name {
			return fmt.Errorf("the certificate is of %s, and this node is %s", display.Quote(certified), display.Quote(wire.Name))
		}
		if err := verify(next, time.Now()); err != nil && trusted {
			cause, _, _ := strings.Cut(err.Error(), ": current time") // a text that changes would be logged at every poll
			return errors.New("a peer with the same authorities would refuse the certificate: " + cause)
		}
		return nil
	}

	current, stop := Reload(&from.file, files, name, wire.Logger, prepare)
	wire.TLS = base.Clone()
	wire.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return current(), nil }
	return stop
}

// Reload follows the files of a certificate, and its dates as [Watch] does, until stop is called. current
// returns the last good version, beginning with file.Initial. prepare completes or refuses each later one.
func Reload(
	file *conffile.File[*tls.Config], files *conffile.Files, name string, log *slog.Logger,
	prepare func(*tls.Config) error,
) (current func() *tls.Config, stop func()) {
	var good atomic.Pointer[tls.Config]
	good.Store(file.Initial)
	apply := func(next *tls.Config) error {
		if err := prepare(next); err != nil {
			return err
		}
		if err := checkSuccessor(good.Load(), next); err != nil {
			return err
		}
		if previous := good.Swap(next); distrusts(next, previous) {
			log.Warn("the renewed authorities refuse the certificate that was in use, so peers that are not renewed yet cannot reconnect: "+
				"renew all nodes now, or put both authorities into the file", "file", name)
		}
		return nil
	}
	file.Refresh(apply) // it may have been opened long ago
	stopFile, stopDates := file.Follow(files, name, log, apply), Watch(files, name, log, good.Load)
	return good.Load, func() {
		stopFile()
		stopDates()
	}
}

// distrusts reports whether the authorities of next refuse the certificate of previous, which its own accept.
func distrusts(next, previous *tls.Config) bool {
	mixed := &tls.Config{Certificates: previous.Certificates, RootCAs: next.RootCAs}
	return !next.RootCAs.Equal(previous.RootCAs) && verify(previous, time.Now()) == nil && verify(mixed, time.Now()) != nil
}

// verify checks the certificate of c against its authorities at a time, for both ends of a connection.
func verify(c *tls.Config, at time.Time) error {
	own, intermediates := c.Certificates[0], x509.NewCertPool()
	for _, der := range own.Certificate[1:] {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return err
		}
		intermediates.AddCert(cert)
	}
	as := func(usage x509.ExtKeyUsage) error {
		_, err := own.Leaf.Verify(x509.VerifyOptions{Roots: c.RootCAs, Intermediates: intermediates, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{usage}})
		return err
	}
	return cmp.Or(as(x509.ExtKeyUsageServerAuth), as(x509.ExtKeyUsageClientAuth))
}
