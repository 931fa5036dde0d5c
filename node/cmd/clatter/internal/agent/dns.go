package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/internal/seam/wiring"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
	"github.com/clatter-go/clatter/node/site"
)

var serviceName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// parseFailover returns the elements of --dns-failover.
func parseFailover(lists []string, dnsAddr string) ([]string, error) {
	names := splitCommas(lists)
	if len(names) > 0 && dnsAddr == "" {
		return nil, errors.New("--dns-failover is for an agent that answers DNS: add --dns")
	}
	for i, name := range names {
		names[i] = strings.ToLower(name)
		if name != site.All && !serviceName.MatchString(names[i]) {
			return nil, fmt.Errorf("--dns-failover %s: give the names of services, without a tag or domain, or %s for all", display.Quote(name), site.All)
		}
	}
	return names, nil
}

// failoverHost is a node whose catalogue fails over only for the listed services.
type failoverHost struct {
	*node.Node
	services []string
}

var _ wiring.FailoverFilter = failoverHost{}

func (h failoverHost) FailsOver(name string) bool {
	return slices.Contains(h.services, site.All) || slices.Contains(h.services, name)
}

// dnsCatalog opens the catalogue from which DNS answers. It closes with the node.
func dnsCatalog(n *node.Node, sites *site.Sites, failover []string, log *slog.Logger) *service.Catalog {
	cfg := service.Config{Logger: log}
	if len(failover) > 0 {
		cfg.Failover = sites.Nearest()
	}
	return service.Open(failoverHost{n, failover}, cfg)
}

// logNoFailover says that DNS stays within the site, as soon as the cluster has a gateway on any node.
func logNoFailover(ctx context.Context, catalog *service.Catalog, log *slog.Logger) {
	for gateways, err := range catalog.Watch(ctx, site.GatewayService, service.Unhealthy()) {
		if err == nil && len(gateways) > 0 {
			log.Info("DNS does not fail over to other sites: name the services that should in --dns-failover")
			return
		}
	}
}
