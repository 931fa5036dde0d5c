// Compute measures how long three processes take to work off tasks that compute, as a ratio to the same
// work in plain goroutine pools. It runs on Linux. From the repository root:
//
//	go -C internal/test/bench run ./compute
//	go -C internal/test/bench run ./compute -tasks 1ms -modes durable -workers 32 -real
//
// Each measurement has new processes. With a queue, each is a voter with default settings, and the first
// also submits all tasks. The time runs from the first submit until the queue counts all tasks as done.
// The pools run without a node, and get equal shares of the work in advance.
//
// By default a task holds a Go processor without using the CPU, so that the processes behave as on
// machines of their own. With -real they compute, and compete for this machine's cores.
//
// The exit status is 0 if each task ran once, 1 if an attempt was cancelled or repeated, and 2 if it
// could not measure.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/clatter-go/clatter/internal/test/bench/child"
)

const processes = 3

var (
	workloads = flag.String("tasks", "1ms,100ms,mixed", "lengths of the tasks; mixed is 70% of 1 ms, 20% of 10 ms and 10% of 100 ms")
	modeNames = flag.String("modes", "durable,volatile", "modes of the queue")
	workers   = flag.String("workers", "default,32", "workers in each process")
	length    = flag.Duration("time", 10*time.Second, "work for each processor")
	burn      = flag.Bool("real", false, "really compute, instead of holding a P without using the CPU")
	procs     = flag.Int("procs", 2, "GOMAXPROCS of each process")
	port      = flag.Int("port", 29000, "the first of three loopback ports")
	verbose   = flag.Bool("v", false, "show the logs of the nodes")
)

func main() {
	flag.Parse()
	var wasted bool
	var err error
	if child.Is() {
		err = work(context.Background())
	} else {
		wasted, err = measureAll()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "compute:", err)
		os.Exit(2)
	}
	if wasted {
		os.Exit(1)
	}
}

func nameOf(process int) string { return string(rune('a' + process)) }

func poolSize(workers int) int { return cmp.Or(workers, runtime.GOMAXPROCS(0)) }

// plan returns the measurements. That of the pools precedes those that are compared with it.
func plan() (all []order, err error) {
	if flag.NArg() > 0 || *length <= 0 || *procs < 1 {
		return nil, fmt.Errorf("invalid arguments %q: -h lists the flags", os.Args[1:])
	}
	o := order{Port: *port, Total: *length * time.Duration(processes**procs), Ideal: *length, Verbose: *verbose}
	if *burn {
		o.Processor, o.Total = calibrate(), *length*time.Duration(min(processes**procs, runtime.NumCPU()))
		o.Ideal = 0 // the calibration is not exact
	}
	for o.Workload = range strings.SplitSeq(*workloads, ",") {
		if lengths[o.Workload] == nil {
			return nil, fmt.Errorf("-tasks has %q: use 1ms, 100ms or mixed", o.Workload)
		}
		for n := range strings.SplitSeq(*workers, ",") {
			if o.Workers, err = strconv.Atoi(n); n != "default" && (err != nil || o.Workers < 1) {
				return nil, fmt.Errorf("-workers has %q: use a positive number or default", n)
			}
			o.Mode = pools
			all = append(all, o)
			for o.Mode = range strings.SplitSeq(*modeNames, ",") {
				if _, ok := modes[o.Mode]; !ok {
					return nil, fmt.Errorf("-modes has %q: use durable or volatile", o.Mode)
				}
				all = append(all, o)
			}
		}
	}
	return all, nil
}

func measureAll() (wasted bool, err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	orders, err := plan()
	if err != nil {
		return false, err
	}
	var baseline time.Duration
	for _, o := range orders {
		r, err := measure(ctx, o)
		if err != nil {
			return false, fmt.Errorf("%s tasks, %s: %w", o.Workload, o.Mode, err)
		}
		if o.Mode == pools {
			baseline = r.took
			continue
		}
		fmt.Printf("tasks=%s workers=%d mode=%s seconds=%.2f pools_seconds=%.2f ratio=%.2f cancelled=%d repeated=%d attempts=%v\n",
			o.Workload, cmp.Or(o.Workers, *procs), o.Mode, r.took.Seconds(), baseline.Seconds(),
			float64(r.took)/float64(baseline), r.cancelled, r.repeated, r.attempts)
		wasted = wasted || r.cancelled+r.repeated > 0
	}
	return wasted, nil
}

type result struct {
	took                time.Duration
	cancelled, repeated int
	attempts            []int // by process
}

func measure(ctx context.Context, o order) (r result, err error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second+10**length)
	defer cancel()

	if o.Dir, err = os.MkdirTemp("", "compute"); err != nil {
		return r, err
	}
	defer func() { err = cmp.Or(err, os.RemoveAll(o.Dir)) }()

	children := make([]*child.Process, processes)
	for i := range children {
		if children[i], err = child.Start(ctx, nameOf(i), "", *procs); err != nil {
			return r, err
		}
		defer children[i].Stop()
	}

	started := map[int]bool{}
	for range 3 { // see order
		reports, err := step(children, o)
		if err != nil {
			return r, err
		}

		r.attempts = nil
		for _, one := range reports {
			r.took, r.cancelled, r.attempts = max(r.took, one.Took), r.cancelled+one.Cancelled, append(r.attempts, len(one.Started))
			for _, number := range one.Started {
				if started[number] {
					r.repeated++
				}
				started[number] = true
			}
		}
	}

	if want := len(tasksOf(o.Workload, o.Total)); len(started) != want {
		return r, fmt.Errorf("%d of %d tasks have run", len(started), want)
	}
	return r, nil
}

// step sends the order to all processes and waits for their reports.
func step(children []*child.Process, o order) ([]report, error) {
	for i, c := range children {
		o.Process = i
		if err := child.Send(c, o); err != nil {
			return nil, err
		}
	}
	return child.Collect[report](children)
}
