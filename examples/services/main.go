// Services runs three nodes in one process. Each serves HTTP and registers itself in the service
// catalogue. A client calls the service by name while one instance fails its check and another is
// drained and stopped.
//
//	go run ./examples/services     # ends by itself
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/service"
)

func main() {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	if err := run(os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "services: failed:", err)
		os.Exit(1)
	}
	fmt.Println("services: ok")
}

// instance is one copy of the service.
type instance struct {
	node    *node.Node
	catalog *service.Catalog
	server  http.Server
	reg     *service.Registration
	broken  atomic.Bool
}

func (in *instance) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/healthz" && in.broken.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, _ = io.WriteString(w, in.node.Name()) // the client notices a failure
}

// offer serves HTTP on a free port and registers that address.
func (in *instance) offer(ctx context.Context) error {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	in.server.Handler = in
	go func() { _ = in.server.Serve(ln) }() // it ends with Shutdown or Close

	check := service.HTTP("http://" + ln.Addr().String() + "/healthz")
	check.Every, check.Timeout = 200*time.Millisecond, 10*time.Second
	in.reg, err = in.catalog.Register(ctx, service.Instance{Name: "orders", Addr: ln.Addr().String()}, check)
	return err
}

func run(out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	var all []*instance
	defer func() {
		for _, in := range all {
			err = errors.Join(err, in.server.Close(), in.catalog.Close())
		}
		for _, in := range all {
			err = errors.Join(err, in.node.Close())
		}
	}()
	cfg := node.Config{Listen: "127.0.0.1:0", Expect: 3, Secret: rand.Text()}
	for _, cfg.Name = range []string{"a", "b", "c"} {
		n, err := node.Start(ctx, cfg)
		if err != nil {
			return err
		}
		all, cfg.Join = append(all, &instance{node: n, catalog: service.Open(n, service.Config{})}), []string{n.Addr()}
	}
	for _, in := range all {
		if err := in.offer(ctx); err != nil {
			return err
		}
	}

	a, b, c := all[0], all[1], all[2]
	client := &http.Client{Transport: a.catalog.Transport(nil)}
	defer client.CloseIdleConnections()
	for _, step := range []struct {
		what    string
		do      func() error
		healthy int
	}{
		{"all are healthy", func() error { return nil }, 3},
		{"b fails its check", func() error { b.broken.Store(true); return nil }, 2},
		{"c is drained", func() error { return c.reg.Drain(ctx, "deploy") }, 1},
		{"c stops and b recovers", func() error { b.broken.Store(false); return c.server.Shutdown(ctx) }, 2},
	} {
		if err := step.do(); err != nil {
			return err
		}
		for list, err := range a.catalog.Watch(ctx, "orders") {
			if err != nil {
				return err
			}
			if len(list) == step.healthy {
				break
			}
		}
		servers, err := call(client, 100)
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(out, "%s: 100 calls answered by %v\n", step.what, servers); err != nil {
			return err
		}
	}
	return nil
}

// call makes n requests by the service's name, and returns the nodes that answered.
func call(client *http.Client, n int) ([]string, error) {
	answered := map[string]bool{}
	for range n {
		resp, err := client.Get("http://orders.service.clatter/")
		if err != nil {
			return nil, err
		}
		name, err := io.ReadAll(resp.Body)
		if err = errors.Join(err, resp.Body.Close()); err != nil {
			return nil, err
		}
		answered[string(name)] = true
	}
	return slices.Sorted(maps.Keys(answered)), nil
}
