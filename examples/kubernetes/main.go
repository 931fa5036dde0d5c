// Kubernetes is a service of three replicas that need nothing but each other: they count the
// visits of all of them together. app.yaml runs them as a StatefulSet; what it sets is read
// here from the environment.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/clatter-go/clatter/node"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cfg := node.Config{
		Name:       os.Getenv("POD_NAME"), // stays with the volume
		Dir:        os.Getenv("DATA_DIR"),
		Listen:     ":7946",
		Advertise:  net.JoinHostPort(os.Getenv("POD_IP"), "7946"),
		Join:       []string{"dns://" + os.Getenv("PEERS")}, // the headless service: all pods, also those that are not ready
		Expect:     3,
		SecretFile: os.Getenv("SECRET_FILE"),
	}
	if err := run(ctx, cfg, ":8080"); err != nil {
		log.Fatal(err)
	}
}

// run serves until ctx ends, and then takes leave: the pod is expected back.
func run(ctx context.Context, cfg node.Config, listen string) error {
	n, err := node.Start(ctx, cfg)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("/clatter/", http.StripPrefix("/clatter", n.Handler()))
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, r *http.Request) {
		visits, err := n.Counter("visits").Add(r.Context(), 1)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, "visit %d, answered by %s\n", visits, n.Name())
	})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	server := &http.Server{Addr: listen, Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	stopped := make(chan error, 1)
	go func() {
		<-ctx.Done()
		// Of the 30 s that a pod has. Streams of events would never end by themselves.
		requests, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		if server.Shutdown(requests) != nil {
			server.Close()
		}
		leave, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		stopped <- n.Leave(leave)
	}()
	err = server.ListenAndServe()
	if errors.Is(err, http.ErrServerClosed) {
		err = nil
	}
	cancel() // if the port is taken, say
	return errors.Join(err, <-stopped)
}
