package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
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
	Brief    []string // the rows that get a shorter time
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
		b.row = r.name
		if !slices.Contains(j.Rows, r.name) {
			continue
		}
		b.results, b.Settings = nil, j.Settings
		if slices.Contains(j.Brief, r.name) {
			b.Settings.Time = briefTime(j.Settings.Time)
		}
		length := b.Settings.Time // a row may prolong its own
		err := b.run(ctx, r)
		o := outcome{Row: r.name, Peer: j.Peer, Round: j.Round, Time: length, Failed: err != nil, Results: b.results}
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
	d, ok := b.cluster.(*deployment)
	if !ok {
		var err error
		if d, err = b.open(ctx, layout{}); err == nil && b.peer.warmUp > 0 {
			err = b.warmUp(ctx, d)
		}
		if err != nil {
			return err
		}
	}
	if err := d.findLeader(ctx); err != nil {
		return err
	}
	return r.shared(ctx, b, d)
}

// close stops the cluster, and reports processes that have exited by themselves.
func (b *bench) close() (err error) {
	if b.cluster != nil {
		for _, p := range b.cluster.running() {
			err = errors.Join(err, p.failure())
		}
		err = errors.Join(err, b.cluster.stop())
	}
	b.cluster = nil
	return err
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

// profilePath returns the file that -cpuprofile asks for, or "". A later profile of the same row replaces it.
func (b *bench) profilePath(suffix string) string {
	if b.Settings.Profile == "" {
		return ""
	}
	return b.Settings.Profile + b.Peer + "-" + strings.ReplaceAll(b.row, "/", "-") + suffix + ".pprof"
}

// patience is how long a system may take to start, to elect a leader or to answer.
const patience = 30 * time.Second

// retry repeats try until patience runs out. One attempt may take two seconds.
func retry(ctx context.Context, try func(context.Context) error) error {
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		err := try(attempt)
		cancel()
		if err == nil || ctx.Err() != nil || time.Since(began) > patience {
			return err
		}
	}
}
