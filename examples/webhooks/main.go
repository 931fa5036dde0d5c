// Webhooks delivers events to the HTTP servers of three tenants, from one queue. One server answers
// 429 and one is down, and neither delays the third. docs/guides/tenants.md explains the calls.
//
//	go run ./examples/webhooks     # ends by itself
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

func main() {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	if err := run(os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "webhooks: failed:", err)
		os.Exit(1)
	}
	fmt.Println("webhooks: ok")
}

func run(out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	n, err := node.Start(ctx, node.Config{Listen: "127.0.0.1:0", Expect: 1, InMemory: true, Secret: rand.Text()})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Close()) }()

	s, err := newSender(n)
	if err != nil {
		return err
	}
	defer s.client.CloseIdleConnections()

	stopped := make(chan error, 1)
	go func() { stopped <- s.queue.Handle(ctx, s.deliver, workqueue.Workers{N: 2}) }()
	err = demonstrate(ctx, s, out)
	cancel()
	return errors.Join(err, <-stopped)
}

func demonstrate(ctx context.Context, s *sender, out io.Writer) error {
	down := newReceiver("initech", http.StatusServiceUnavailable)
	busy := newReceiver("globex", http.StatusTooManyRequests)
	healthy := newReceiver("acme", http.StatusOK)
	all := []*receiver{down, busy, healthy}
	defer func() {
		for _, r := range all {
			r.server.Close()
		}
	}()

	// One tenant pays for a higher rate.
	if err := s.queue.OverrideKey(ctx, healthy.tenant, workqueue.Overrides{RatePerKey: workqueue.Rate{Starts: 100}}); err != nil {
		return err
	}

	tasks := map[*receiver][]workqueue.TaskID{}
	for _, r := range all {
		for event := 1; event <= 5; event++ {
			id, err := s.send(ctx, r.tenant, r.server.URL, event)
			if err != nil {
				return err
			}
			tasks[r] = append(tasks[r], id)
		}
	}
	report := func(r *receiver, task workqueue.TaskID) error {
		if _, err := s.queue.Wait(ctx, task); err != nil {
			return err
		}
		_, err := fmt.Fprintln(out, r)
		return err
	}

	if err := errors.Join(report(healthy, tasks[healthy][4]), report(busy, tasks[busy][4]), report(down, tasks[down][0])); err != nil {
		return err
	}

	down.repair()
	if err := s.replay(ctx, down.tenant); err != nil {
		return err
	}
	return report(down, tasks[down][4])
}
