// Package grpcresolver lets a gRPC client find its servers in a service catalogue:
//
//	conn, err := grpc.NewClient("clatter:///orders?tag=v2",
//		grpc.WithResolvers(grpcresolver.New(catalog)),
//		grpc.WithTransportCredentials(creds))
//
// The client gets the healthy instances of the nearest tier. Its grpc.WithDefaultServiceConfig
// applies. Unless that names a balancer, it uses round_robin, which ignores weights. Its authority,
// and so its TLS server name, is orders.service.clatter.
package grpcresolver

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/serviceconfig"

	"github.com/clatter-go/clatter/node/service"
)

// Scheme begins the targets that the resolver handles.
const Scheme = "clatter"

// Pauses after a failed lookup.
const (
	firstPause = 250 * time.Millisecond
	lastPause  = 10 * time.Second
)

// New returns a resolver for targets of the form clatter:///name or clatter:///name?tag=a&tag=b.
func New(c *service.Catalog) resolver.Builder { return builder{c} }

type builder struct{ catalog *service.Catalog }

func (builder) Scheme() string { return Scheme }

// OverrideAuthority implements resolver.AuthorityOverrider.
func (builder) OverrideAuthority(t resolver.Target) string {
	return url.PathEscape(strings.ToLower(t.Endpoint())) + "." + service.Domain
}

func (b builder) Build(t resolver.Target, cc resolver.ClientConn, opts resolver.BuildOptions) (resolver.Resolver, error) {
	if b.catalog == nil {
		return nil, errors.New("grpcresolver: the catalogue is nil")
	}
	query, err := url.ParseQuery(t.URL.RawQuery)
	tags := query["tag"]
	query.Del("tag")
	if err != nil || len(query) > 0 || slices.Contains(tags, "") || t.URL.Host != "" || t.Endpoint() == "" {
		return nil, fmt.Errorf("grpcresolver: target %q: use clatter:///name or clatter:///name?tag=value, with three slashes", t.URL.String())
	}
	options := []service.Option{service.Nearest()}
	for _, tag := range tags {
		options = append(options, service.Tag(tag))
	}
	ctx, cancel := context.WithCancel(context.Background())
	w := &watcher{cc: cc, target: t.URL.String(), cancel: cancel, done: make(chan struct{})}
	if !opts.DisableServiceConfig {
		config := defaultConfig(cc)
		w.balanced = cc.ParseServiceConfig(withBalancer(config, "round_robin"))
		w.empty = cc.ParseServiceConfig(withBalancer(config, "pick_first"))
	}
	go w.run(ctx, b.catalog, t.Endpoint(), options)
	return w, nil
}

type watcher struct {
	cc     resolver.ClientConn
	target string
	cancel context.CancelFunc
	done   chan struct{}

	// The service configs with and without instances: round_robin would hide why there are none.
	balanced, empty *serviceconfig.ParseResult
	hasServers      bool
}

// run follows the service until ctx ends.
func (w *watcher) run(ctx context.Context, c *service.Catalog, name string, options []service.Option) {
	defer close(w.done)
	for pause := firstPause; ; pause = min(2*pause, lastPause) {
		for instances, err := range c.Watch(ctx, name, options...) {
			if err == nil {
				w.update(instances)
				pause = firstPause
			} else if ctx.Err() == nil {
				w.cc.ReportError(err) // the client keeps the servers that it has
			}
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

func (w *watcher) update(instances []service.Instance) {
	state := resolver.State{ServiceConfig: w.empty}
	for _, in := range instances {
		state.ServiceConfig, state.Addresses = w.balanced, append(state.Addresses, resolver.Address{Addr: in.Addr})
	}
	if w.hasServers || len(instances) > 0 {
		_ = w.cc.UpdateState(state) // an error asks for a new lookup, which the watch makes anyway
	}
	w.hasServers = len(instances) > 0
	if !w.hasServers {
		// The last words are those of round_robin, which callers may look for.
		w.cc.ReportError(fmt.Errorf("%s has %w: no children to pick from", w.target, service.ErrNoInstance))
	}
}

// ResolveNow does nothing: changes arrive by themselves.
func (*watcher) ResolveNow(resolver.ResolveNowOptions) {}

func (w *watcher) Close() {
	w.cancel()
	<-w.done
}
