// Command clatter inspects and operates a cluster, and runs standalone nodes.
//
//	go install github.com/clatter-go/clatter/node/cmd/clatter@latest
//	export CLATTER_ADDR=10.0.0.1:7946 CLATTER_SECRET_FILE=/etc/clatter/secret
//	clatter status
//
// It connects as a short-lived node that never votes, so the services in the cluster need no
// endpoint for it. Run "clatter help" for the commands, or read the [manual].
//
// [manual]: https://github.com/clatter-go/clatter/blob/main/docs/reference/cli.md
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/clatter-go/clatter/node/internal/operator"
)

func main() {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { cancel(&interruptedError{<-signals}) }()
	// With a closed pipe on stdout, writes fail and the command still leaves the cluster.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	a := &app{stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr}
	os.Exit(a.run(ctx, os.Args[1:]))
}

// untilSecondSignal returns a context that a further stop signal ends. It is called after the first.
func untilSecondSignal() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(context.Background())
	timer := time.AfterFunc(operator.SignalEcho, func() {
		signalled, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		<-signalled.Done()
		cancel(context.Cause(signalled))
	})
	return ctx, func() { timer.Stop(); cancel(nil) }
}
