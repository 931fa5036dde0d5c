package certfile

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/wait"
	"github.com/clatter-go/clatter/node/internal/conffile"
)

const (
	// A warning begins in the last tenth of a lifetime, because automatic renewals come before that.
	noticeDivisor = 10
	longestNotice = 30 * 24 * time.Hour

	logInterval = time.Hour
)

// Watch reports the dates of the certificate in use, in the log and in files under name, until stop is
// called. It ignores a configuration that gets its certificate from a function.
func Watch(files *conffile.Files, name string, log *slog.Logger, current func() *tls.Config) (stop func()) {
	config := current()
	if !hasFixedCertificates(config) {
		return func() {}
	}
	chain := chainOf(config)
	if len(chain) == 0 { // the handshake refuses it with a better error
		return func() {}
	}

	report, untrack := files.TrackValidity(name)
	var logged string
	var loggedAt time.Time

	check := func() {
		if next := current(); next != config {
			config, chain = next, chainOf(next)
		}
		v := validityOf(chain)
		report(v)
		switch {
		case v.Problem == logged && (v.Problem == "" || time.Since(loggedAt) < logInterval):
			return
		case v.Problem == "":
			log.Info("a certificate no longer needs renewal", "certificate", name)
		case v.Remaining > 0:
			log.Warn("a certificate expires soon: renew it", "certificate", name, "detail", v.Problem)
		default:
			log.Error("a certificate is not valid, so new connections fail: check the clock, and renew it", "certificate", name, "err", v.Problem)
		}
		logged, loggedAt = v.Problem, time.Now()
	}
	check()

	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for wait.Sleep(ctx, conffile.Poll) {
			check()
		}
	})

	return func() {
		cancel()
		wg.Wait()
		untrack()
	}
}

func hasFixedCertificates(c *tls.Config) bool {
	return c != nil && len(c.Certificates) > 0 && c.GetCertificate == nil && c.GetClientCertificate == nil && c.GetConfigForClient == nil
}

// checkSuccessor refuses to replace a valid certificate with one that is outside its dates.
func checkSuccessor(current, next *tls.Config) error {
	if v := validityOf(chainOf(next)); v.Remaining == 0 && validityOf(chainOf(current)).Remaining > 0 {
		return errors.New(v.Problem)
	}
	return nil
}

// chainOf returns the first certificate of c, followed by the authorities whose dates it depends on.
// Bundles often keep expired authorities that nobody needs, so those are left out.
func chainOf(c *tls.Config) []*x509.Certificate {
	presented, err := x509.ParseCertificates(slices.Concat(c.Certificates[0].Certificate...))
	if err != nil || len(presented) == 0 {
		if leaf := c.Certificates[0].Leaf; leaf != nil {
			return []*x509.Certificate{leaf}
		}
		return nil
	}

	leaf := presented[0]
	opts := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	if opts.Roots == nil {
		opts.Roots = x509.NewCertPool()
	}

	var direct [][]*x509.Certificate
	for _, cert := range presented[1:] {
		opts.Intermediates.AddCert(cert)
		if leaf.CheckSignatureFrom(cert) == nil {
			direct = append(direct, []*x509.Certificate{leaf, cert})
		}
	}

	chains, err := leaf.Verify(opts)
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired && !slices.Contains(presented, invalid.Cert) {
		return []*x509.Certificate{leaf, invalid.Cert}
	}
	if len(chains) == 0 || len(chains[0]) == 1 { // only the peers know the root
		chains = direct
	}
	if len(chains) == 0 {
		return presented[:1]
	}

	// One valid chain is enough, so choose the one whose first expiry is the latest.
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int {
		return byExpiry(slices.MinFunc(a, byExpiry), slices.MinFunc(b, byExpiry))
	})
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// validityOf judges a chain at this moment. An authority gets its warning even if the leaf expires
// first, because replacing an authority takes longer.
func validityOf(chain []*x509.Certificate) conffile.Validity {
	now := time.Now()
	describe := func(cert *x509.Certificate, event string, at time.Time) string {
		subject := "the certificate"
		if cert != chain[0] {
			subject = "the authority " + display.Quote(cert.Subject.String())
		}
		return fmt.Sprintf("%s %s %s", subject, event, at.UTC().Format(time.RFC3339))
	}
	v := conffile.Validity{Remaining: slices.MinFunc(chain, byExpiry).NotAfter.Sub(now)}
	for _, cert := range chain {
		switch left := cert.NotAfter.Sub(now); {
		case left <= 0:
			return conffile.Validity{Problem: describe(cert, "has expired: it was valid until", cert.NotAfter)}
		case now.Before(cert.NotBefore):
			return conffile.Validity{Problem: describe(cert, "is not yet valid: it begins at", cert.NotBefore)}
		case v.Problem == "" && left < min(cert.NotAfter.Sub(cert.NotBefore)/noticeDivisor, longestNotice):
			v.Problem = describe(cert, "expires at", cert.NotAfter)
		}
	}
	return v
}
