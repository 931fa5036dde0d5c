//go:build procedures

package webtest

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"runtime"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/limit"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

var serveAt = flag.String("web.serve", "", "be a process of the service, with this HTTP address")

// The lines that a process prints begin with these.
const (
	readyLine   = "ready"
	refusalLine = "refused:"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *serveAt == "" {
		os.Exit(m.Run())
	}

	cfg, err := node.ConfigFromEnv()
	if err == nil {
		err = node.Run(context.Background(), cfg, serve, work)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func openQueue(n *node.Node) (*workqueue.Queue[string], error) {
	// With the default retention, finished tasks would look like a leak.
	return workqueue.Open[string](n, "tasks", workqueue.Config{Retention: time.Second})
}

func work(ctx context.Context, n *node.Node) error {
	q, err := openQueue(n)
	if err != nil {
		return err
	}
	return q.Handle(ctx, func(context.Context, *workqueue.Task[string]) error { return nil }, workqueue.Workers{N: 4})
}

func serve(ctx context.Context, n *node.Node) error {
	q, err := openQueue(n)
	if err != nil {
		return err
	}
	store, document := n.KV(""), make([]byte, kv.MaxValue)
	limiter := n.Limiter("requests", limit.Limit{Rate: 100, Per: time.Second, Burst: 100, Mode: limit.Strict})

	mux := http.NewServeMux()
	mux.Handle("/put/{key}", call(func(ctx context.Context, key string) error {
		return errOf(store.Put(ctx, key, []byte(key)))
	}))
	mux.Handle("/swap/{key}", call(func(ctx context.Context, key string) error {
		return errOf(store.Swap(ctx, key, []byte(key)))
	}))
	mux.Handle("/upload/{key}", call(func(ctx context.Context, _ string) error {
		return errOf(store.Swap(ctx, "document", document))
	}))
	mux.Handle("/lock/{key}", call(func(ctx context.Context, key string) error {
		// Each process has its own locks, because those of a killed one stay held until its session expires.
		mutex := n.Mutex(fmt.Sprint(os.Getpid(), "/", key))
		return mutex.Do(ctx, func(ctx context.Context, _ *lock.Hold) error { return errOf(store.Put(ctx, key, nil)) })
	}))
	mux.Handle("/limit/{key}", call(func(ctx context.Context, key string) error { return errOf(limiter.Allow(ctx, key, 1)) }))
	mux.Handle("/submit/{key}", call(func(ctx context.Context, key string) error { return errOf(q.Submit(ctx, key)) }))
	mux.HandleFunc("/usage", func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(measure(r.Context(), n)) // the client reports a broken answer
	})

	if err := n.Ready(ctx); err != nil {
		return err
	}
	// The history for watches would look like a leak until it has reached its default limit.
	if err := n.Admin().SetLimit(ctx, node.LimitHistoryBytes, 1<<20); err != nil {
		return err
	}

	server := &http.Server{Addr: *serveAt, Handler: mux, ReadHeaderTimeout: time.Minute}
	server.BaseContext = func(net.Listener) context.Context {
		fmt.Println(readyLine) // the port is open now
		return context.Background()
	}
	return n.ListenAndServe(ctx, server)
}

// A call is a handler that uses the request's context, and never calls Retry.
type call func(ctx context.Context, key string) error

func (c call) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := c(r.Context(), r.PathValue("key"))
	if err == nil {
		return
	}

	// The process reports refusals itself, because their clients may have gone.
	stayed := r.Context().Err() == nil
	if errors.Is(err, consensus.ErrOverloaded) || (stayed && errors.Is(err, consensus.ErrOutcomeLost)) {
		fmt.Println(refusalLine, err)
	}
	http.Error(w, err.Error(), http.StatusServiceUnavailable)
}

// A usage is a sample of a process.
type usage struct {
	Leads      bool
	HeapKiB    int
	Goroutines int
}

func measure(ctx context.Context, n *node.Node) usage {
	runtime.GC()
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(heap)

	status, err := n.Status(ctx)
	return usage{
		Leads:      err == nil && status.Leader == n.Name(),
		HeapKiB:    int(heap[0].Value.Uint64() >> 10),
		Goroutines: runtime.NumGoroutine(),
	}
}

func errOf[T any](_ T, err error) error { return err }
