package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime/pprof"
	"slices"
	"strings"
	"time"
)

// timeout is the time after which so many rows are taken to hang.
func (s settings) timeout(rows int) time.Duration {
	return 3*time.Minute + time.Duration(8*rows)*s.Time + time.Duration(s.Kills)*10*time.Second
}

// job is the work of one process: some rows of one system.
type job struct {
	Peer     string
	Rows     []string
	Round    int
	Dir      string
	Suites   string // directory of their binaries
	Settings settings
}

// bench is a job under way.
type bench struct {
	job
	peer    peer
	row     string
	results []result // of the row
	cluster cluster
	clients []client
	started time.Duration // from the start of the cluster to its first write
}

func runJob(ctx context.Context, j job) (err error) {
	ctx, cancel := context.WithTimeout(ctx, j.Settings.timeout(len(j.Rows)))
	defer cancel()
	b := &bench{job: j}
	if b.peer, err = peerNamed(j.Peer); err != nil {
		return err
	}
	if b.Dir, err = os.MkdirTemp(j.Dir, j.Peer); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.close(), os.RemoveAll(b.Dir)) }()
	for _, r := range rows {
		if b.row = r.name; !slices.Contains(j.Rows, r.name) {
			continue
		}
		b.results = nil
		err := b.run(ctx, r)
		o := outcome{Row: r.name, Peer: j.Peer, Round: j.Round, Failed: err != nil, Results: b.results}
		if err := errors.Join(err, json.NewEncoder(os.Stdout).Encode(o)); err != nil {
			return fmt.Errorf("%s, %s: %w", j.Peer, r.name, err)
		}
	}
	return nil
}

func (b *bench) run(ctx context.Context, r row) error {
	if r.suite != nil {
		return r.suite.run(ctx, b)
	}
	if r.alone != nil {
		return r.alone(ctx, b)
	}
	if b.cluster == nil {
		if err := b.open(ctx, false); err != nil {
			return err
		}
	}
	return r.shared(ctx, b)
}

// open starts a cluster and waits until it serves, with member 0 as its leader. So a single caller
// is at the leader in every system.
func (b *bench) open(ctx context.Context, killable bool) error {
	dir, err := os.MkdirTemp(b.Dir, "cluster")
	if err != nil {
		return err
	}
	began := time.Now()
	if b.cluster, err = b.peer.start(ctx, dir, killable); err != nil {
		return err
	}
	err = retry(ctx, func(ctx context.Context) error {
		c, err := b.client(ctx, 0)
		if err != nil {
			return err
		}
		return c.put(ctx, "probe", []byte("x"))
	})
	if b.started = time.Since(began); err != nil {
		return fmt.Errorf("first write: %w", err)
	}
	if err := retry(ctx, b.cluster.leadAtFirst); err != nil {
		return fmt.Errorf("move the leader: %w", err)
	}
	time.Sleep(300 * time.Millisecond) // for all members to learn of it
	if b.Peer == "zookeeper" && !killable {
		return b.warmUp(ctx)
	}
	return nil
}

// close stops the cluster, and reports servers that have exited by themselves.
func (b *bench) close() (err error) {
	if b.cluster != nil {
		for _, p := range b.cluster.servers() {
			err = errors.Join(err, p.failure())
		}
		b.cluster.stop()
	}
	b.cluster, b.clients = nil, nil
	return err
}

// client returns the n-th client. It is not safe for concurrent use.
func (b *bench) client(ctx context.Context, n int) (client, error) {
	for len(b.clients) <= n {
		c, err := b.cluster.client(ctx, len(b.clients))
		if err != nil {
			return nil, err
		}
		b.clients = append(b.clients, c)
	}
	return b.clients[n], nil
}

// report records a result. note goes only to the progress line.
func (b *bench) report(part string, value float64, unit, note string) error {
	return b.reportFor(b.Peer, part, value, unit, note)
}

func (b *bench) reportFor(peer, part string, value float64, unit, note string) error {
	if math.IsNaN(value) || math.IsInf(value, 0) {
		return fmt.Errorf("the result %q is %v", part, value)
	}
	fmt.Fprintf(os.Stderr, "round %d  %-14s %-14s %s  %s  %s\n", b.Round, peer, b.row, format(value, unit), part, note)
	b.results = append(b.results, result{Peer: peer, Part: part, Value: value, Unit: unit})
	return nil
}

// profile starts the CPU profile that -cpuprofile asks for. A later one of the same row replaces it.
func (b *bench) profile() (stop func() error, err error) {
	if b.Settings.Profile == "" {
		return func() error { return nil }, nil
	}
	f, err := os.Create(b.Settings.Profile + b.Peer + "-" + strings.ReplaceAll(b.row, "/", "-") + ".pprof")
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() error {
		pprof.StopCPUProfile()
		return f.Close()
	}, nil
}

// retry repeats try for up to a minute. One attempt may take two seconds.
func retry(ctx context.Context, try func(context.Context) error) error {
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		err := try(attempt)
		cancel()
		if err == nil || ctx.Err() != nil || time.Since(began) > time.Minute {
			return err
		}
	}
}
