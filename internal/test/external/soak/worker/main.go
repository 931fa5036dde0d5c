//go:build linux

// Worker is one process of the soak test: a node with its workload. It writes its history to standard
// output and reads commands from standard input. It leaves the cluster on SIGTERM, or when its input ends.
package main

import (
	"context"
	"flag"
	"log"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/internal/test/external/soak/event"
	"github.com/clatter-go/clatter/node"
)

var (
	proc     = flag.String("proc", "", "the node's name and the number of its start, as in n3.2")
	dir      = flag.String("dir", "", "the node's data directory")
	branches = flag.String("branches", "", "the directory of the two-phase commit participants")
	host     = flag.String("host", "127.0.0.1", "the node's IP address")
	peers    = flag.String("peers", "", "the IP addresses of the site's nodes, separated by spaces")
	gateways = flag.String("gateways", "", "the IP addresses of all gateways, separated by spaces")
	expect   = flag.Int("expect", 0, "the size of the cluster to bootstrap")
	epoch    = flag.Duration("epoch", 0, "CLOCK_MONOTONIC at the start of the run")
	smallLog = flag.Bool("small-log", false, "keep 1 MiB of log")

	idle       = flag.Bool("idle", false, "run no workload")
	backupFile = flag.String("backup", "", "the file of the commands backup and restore")
	recovering = flag.Bool("recover", false, "only write that file from the data directory")
)

const (
	nodePort    = "23946"
	gatewayPort = "23947"
)

func main() {
	flag.Parse()
	if *recovering {
		if err := recoverDirectory(); err != nil {
			log.Fatal(err)
		}
		return
	}
	if *proc == "" || *dir == "" || *branches == "" {
		log.Fatal("worker: -proc, -dir and -branches are required; TestSoak starts this program")
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var env seam.Env
	if *smallLog {
		env.Retain = seam.Retention{Snapshot: 512 << 10, Trail: 64 << 10, Keep: 1 << 20}
	}
	self := event.Event{Proc: *proc}
	n, err := node.Start(seam.With(ctx, env), node.Config{
		Name: self.Node(), Cluster: self.Site(), Dir: *dir, Expect: *expect,
		Listen: net.JoinHostPort(*host, nodePort), Join: withPort(*peers, nodePort),
		Secret: "the soak test's secret of site " + self.Site(), ReplaceAfter: 8 * time.Second,
		Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	})
	if err != nil {
		return err
	}
	w := &worker{node: n, site: self.Site()}
	if err := w.start(ctx); err != nil {
		return err
	}
	go func() { // a read of standard input cannot be interrupted, so this ends with the process
		defer stop()
		w.obey(ctx, os.Stdin)
	}()
	<-ctx.Done()

	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	call := begin(event.Event{Kind: event.Leave})
	finish(call, n.Leave(ctx))
	w.writers.Wait()
	w.background.Wait()
	return nil
}

func withPort(hosts, port string) (addrs []string) {
	for h := range strings.FieldsSeq(hosts) {
		addrs = append(addrs, net.JoinHostPort(h, port))
	}
	return addrs
}
