// Package agent runs what "clatter agent" does beside being a node: the gateway to other sites, mirrors, DNS and
// HTTP. It also watches the node, and logs its readiness. Package sidecar serves the API.
package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"

	"github.com/spf13/pflag"

	"github.com/clatter-go/clatter/internal/address"
	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service/dns"
	"github.com/clatter-go/clatter/node/site"
)

// Flags say what an agent does beside being a node.
type Flags struct {
	dns      string
	failover []string
	mirrors  []string
	gateway  gatewayFlags
}

// Add defines the flags, and returns their names.
func (f *Flags) Add(flags *pflag.FlagSet) []string {
	flags.StringVar(&f.dns, "dns", "", "`host:port` for DNS questions about services, over UDP and TCP, without authentication")
	flags.StringArrayVar(&f.failover, "dns-failover", nil, "`services` that DNS resolves to other sites while none is healthy here; * is all")
	flags.StringArrayVar(&f.mirrors, "mirror", nil, "`SITE:FROM=TO` copies a key prefix of another site to a local one; several are separated by commas")
	return append(f.gateway.add(flags), "dns", "dns-failover", "mirror")
}

// Duties are the checked Flags.
type Duties struct {
	gateway  *site.Config // nil for none
	mirrors  []mirrorFlag
	dnsAddr  string         // "" without --dns
	udp      net.PacketConn // nil before Listen, and without --dns
	tcp      net.Listener
	failover []string // services, or site.All
}

// Check returns the duties, or the first mistake in the flags. given reports whether the user has set a flag.
func (f *Flags) Check(given func(flag string) bool) (*Duties, error) {
	gateway, gatewayErr := gatewayConfig(&f.gateway, given)
	mirrors, mirrorErr := parseMirrors(f.mirrors)
	failover, failoverErr := parseFailover(f.failover, f.dns)
	if err := cmp.Or(gatewayErr, mirrorErr, failoverErr); err != nil {
		return nil, err
	}

	if f.dns != "" {
		if _, _, err := address.HostPort(f.dns); err != nil {
			return nil, fmt.Errorf("--dns %s: %w", display.Quote(f.dns), err)
		}
	}
	return &Duties{gateway: gateway, mirrors: mirrors, dnsAddr: f.dns, failover: failover}, nil
}

// Listen opens the ports for DNS. Call it before the node starts, so that a port in use does not restart a node in vain.
func (d *Duties) Listen(ctx context.Context) (err error) {
	if d.dnsAddr == "" {
		return nil
	}
	if d.udp, d.tcp, err = dns.Listen(ctx, d.dnsAddr); err != nil {
		return fmt.Errorf("--dns: %w", err)
	}
	return nil
}

// IsGateway reports whether the agent is a gateway of its site.
func (d *Duties) IsGateway() bool { return d.gateway != nil }

// DNSAddr returns the address at which the agent answers DNS, or "".
func (d *Duties) DNSAddr() string {
	if d.udp == nil {
		return ""
	}
	return d.udp.LocalAddr().String()
}

// Close releases the ports of Listen.
func (d *Duties) Close() {
	if d.udp != nil {
		_, _ = d.udp.Close(), d.tcp.Close() // dns.Serve has usually closed them
	}
}

// Start runs the duties until ctx ends, and wait returns after that. The returned context also ends
// if the gateway or the DNS server fails. A mirror that fails is only logged, because another site
// can cause that.
func (d *Duties) Start(ctx context.Context, n *node.Node, log *slog.Logger) (_ context.Context, wait func()) {
	if d.gateway == nil && d.mirrors == nil && d.udp == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	sites := site.Open(n) // it closes with the node, and so does the catalogue
	var wg sync.WaitGroup
	if d.gateway != nil {
		wg.Go(func() { cancel(gatewayError(site.Serve(ctx, n, *d.gateway))) })
	}
	if d.udp != nil {
		catalog := dnsCatalog(n, sites, d.failover, log)
		if len(d.failover) == 0 {
			wg.Go(func() { logNoFailover(ctx, catalog, log) })
		}
		wg.Go(func() { cancel(dns.Serve(ctx, catalog, d.udp, d.tcp)) })
	}
	for _, m := range d.mirrors {
		wg.Go(func() {
			if err := sites.Mirror(ctx, m.site, m.from, m.to); err != nil {
				log.Error("a mirror has stopped", "err", err)
			}
		})
	}
	return ctx, func() {
		cancel(errors.New("the agent is stopping"))
		wg.Wait()
	}
}
