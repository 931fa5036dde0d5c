// Fleet is a complete service: a queue, a schedule, a leader's job, probes and the dashboard.
package main

import (
	"context"
	"errors"
	"log"
	"net/http"
	"time"

	"github.com/clatter-go/clatter/consensus/election"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/ui"
	"github.com/clatter-go/clatter/workqueue"
)

func main() {
	cfg, err := node.ConfigFromEnv()
	if err == nil {
		err = node.Run(context.Background(), cfg, schedule, work, lead, serve) // until SIGTERM, and at most 25 s more
	}
	if err != nil {
		log.Fatal(err)
	}
}

func openReports(n *node.Node) (*workqueue.Queue[time.Time], error) {
	return workqueue.Open[time.Time](n, "reports", workqueue.Config{Timeout: time.Minute})
}

// schedule asks for one report a minute. A full cluster refuses a new schedule, which must not stop the workers.
func schedule(ctx context.Context, n *node.Node) error {
	reports, err := openReports(n)
	if err != nil {
		return err
	}

	payload := func(tick time.Time) time.Time { return tick }
	for {
		err := reports.Cron(ctx, "minutely", workqueue.Every(time.Minute), payload, workqueue.RunOnce)
		if !errors.Is(err, workqueue.ErrFull) {
			return err
		}

		log.Println("the schedule waits for room:", err)
		select {
		case <-time.After(30 * time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// work writes the reports, on whichever instance is free.
func work(ctx context.Context, n *node.Node) error {
	reports, err := openReports(n)
	if err != nil {
		return err
	}
	return reports.Handle(ctx, func(_ context.Context, t *workqueue.Task[time.Time]) error {
		log.Println("report for", t.Payload)
		return nil
	}, workqueue.Workers{N: 4})
}

// lead runs a job on one instance at a time.
func lead(ctx context.Context, n *node.Node) error {
	return n.Election("poller").Keep(ctx, func(ctx context.Context, l *election.Leadership) error {
		log.Println("leading in epoch", l.Epoch())
		<-ctx.Done()
		return nil
	})
}

// serve has the probes, the metrics and the dashboard. Do not expose its port.
func serve(ctx context.Context, n *node.Node) error {
	mux := http.NewServeMux()
	mux.Handle("/", n.Handler())
	mux.Handle("/ui/", ui.Handler(n, ui.Config{}))
	return n.ListenAndServe(ctx, &http.Server{Addr: ":8081", Handler: mux, ReadHeaderTimeout: 5 * time.Second})
}
