//go:build procedures && linux

// Package procedures carries out the procedures of docs/operations.md on real processes:
//
//	go test -tags procedures -timeout 15m ./internal/test/procedures
//
// Each node is a copy of the test binary, listens on loopback and keeps real files. The
// tests use the default timings and mostly wait, so they are not part of go test ./...
package procedures

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node"
)

// settingsEnv holds the settings of a node as JSON. When it is set, the test binary is that node.
const settingsEnv = "CLATTER_PROCEDURES_NODE"

// settings is the part of node.Config that the procedures change.
type settings struct {
	Name, Dir, Listen, SecretFile string
	Join                          []string
	Expect, Voters                int
	NonVoter                      bool
}

func TestMain(m *testing.M) {
	if text := os.Getenv(settingsEnv); text != "" {
		if err := serve(text); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	m.Run()
}

// serve runs a node, prints the address of its HTTP server, and leaves on SIGTERM or is
// decommissioned on SIGUSR1.
func serve(text string) error {
	var s settings
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return err
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGUSR1)
	n, err := node.Start(context.Background(), node.Config{
		Name: s.Name, Dir: s.Dir, Listen: s.Listen, SecretFile: s.SecretFile,
		Join: s.Join, Expect: s.Expect, Voters: s.Voters, NonVoter: s.NonVoter,
	})
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return errors.Join(err, n.Close())
	}
	mux := http.NewServeMux()
	mux.Handle("/", n.Handler())
	mux.HandleFunc("GET /do/{op}/{arg}", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), 30*time.Second)
		defer cancel()
		if err := do(ctx, n, r.PathValue("op"), r.PathValue("arg"), w); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	fmt.Println(listener.Addr())

	end := n.Leave
	if <-stop == syscall.SIGUSR1 {
		end = n.Decommission
	}
	err = server.Close()
	if failed := <-served; !errors.Is(failed, http.ErrServerClosed) {
		err = errors.Join(err, failed)
	}
	leave, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return errors.Join(err, end(leave))
}

// do carries out one operation and writes its result, if it has one.
func do(ctx context.Context, n *node.Node, op, arg string, w io.Writer) error {
	result := func(v int64, err error) error {
		if err == nil {
			_, err = fmt.Fprint(w, v)
		}
		return err
	}
	switch op {
	case "add":
		return result(n.Counter(arg).Add(ctx, 1))
	case "count":
		return result(n.Counter(arg).Get(ctx))
	case "put":
		_, err := n.KV("").Put(ctx, arg, []byte("value"))
		return err
	case "has":
		_, err := n.KV("").Get(ctx, arg)
		if errors.Is(err, kv.ErrNotFound) {
			return result(0, nil)
		}
		return result(1, err)
	case "token":
		h, err := n.Mutex(arg).Lock(ctx)
		if err != nil {
			return err
		}
		return result(int64(h.Token()), h.Unlock(ctx))
	case "remove":
		return n.Admin().Remove(ctx, arg)
	case "backup":
		f, err := os.OpenFile(arg, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		return errors.Join(n.Admin().Snapshot(ctx, f), f.Sync(), f.Close())
	case "restore":
		f, err := os.Open(arg)
		if err != nil {
			return err
		}
		return errors.Join(n.Admin().Restore(ctx, f), f.Close())
	}
	return fmt.Errorf("unknown operation %q", op)
}
