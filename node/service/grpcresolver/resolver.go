// Package grpcresolver lets a gRPC client find its servers in a service catalogue:
//
//	conn, err := grpc.NewClient("clatter:///orders?tag=v2",
//		grpc.WithResolvers(grpcresolver.New(catalog)),
//		grpc.WithTransportCredentials(creds))
//
// The client gets the healthy instances of the nearest tier and balances with round_robin, which
// ignores weights. Its authority, and so its TLS server name, is orders.service.clatter.
package grpcresolver

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"google.golang.org/grpc/resolver"

	"github.com/clatter-go/clatter/node/service"
)

// Scheme begins the targets that the resolver handles.
const Scheme = "clatter"

const roundRobin = `{"loadBalancingConfig":[{"round_robin":{}}]}`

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
	if query.Del("tag"); err != nil || len(query) > 0 || t.URL.Host != "" || t.Endpoint() == "" {
		return nil, fmt.Errorf("grpcresolver: target %q: use clatter:///name or clatter:///name?tag=value, with three slashes", t.URL.String())
	}
	options := []service.Option{service.Nearest()}
	for _, tag := range tags {
		options = append(options, service.Tag(tag))
	}
	var state resolver.State
	if !opts.DisableServiceConfig {
		state.ServiceConfig = cc.ParseServiceConfig(roundRobin)
	}

	ctx, cancel := context.WithCancel(context.Background())
	w := &watcher{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(w.done)
		for instances, err := range b.catalog.Watch(ctx, t.Endpoint(), options...) {
			if err != nil {
				if ctx.Err() == nil {
					cc.ReportError(err) // the client keeps the servers that it has
				}
				return
			}
			state.Addresses = nil
			for _, in := range instances {
				state.Addresses = append(state.Addresses, resolver.Address{Addr: in.Addr})
			}
			_ = cc.UpdateState(state) // an error asks for a new lookup, which the watch makes anyway
		}
	}()
	return w, nil
}

type watcher struct {
	cancel context.CancelFunc
	done   chan struct{}
}

// ResolveNow does nothing: changes arrive by themselves.
func (*watcher) ResolveNow(resolver.ResolveNowOptions) {}

func (w *watcher) Close() {
	w.cancel()
	<-w.done
}
