// Peerbench measures clatter beside other systems and prints the comparison tables of
// docs/benchmarks.md. It runs on Linux. From the repository root:
//
//	go -C internal/peerbench run .                                    everything
//	go -C internal/peerbench run . -rows write,lock/64 -peers redis   a selection
//	go -C internal/peerbench run . -list                              the rows and peers
//
// It starts every system itself on loopback, with data under TMPDIR, which must be on a real disk.
// Each system gets a new process and an empty cluster in every round, and the systems take turns, so
// that noise on the machine affects all alike. Tables go to standard output, and single
// measurements to standard error.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// settings apply to every measurement.
type settings struct {
	Time    time.Duration // of one measurement under load
	Kills   int           // leaders killed in each round
	Profile string        // prefix of the CPU profiles; "" for none
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "peerbench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	if role := os.Getenv(roleVariable); role != "" {
		return runChild(ctx, role)
	}
	var s settings
	rowNames := flag.String("rows", "all", "rows or groups of rows, separated by commas; \"targets\" selects those with a speed target")
	peerNames := flag.String("peers", "all", "systems to measure beside clatter, separated by commas, or \"none\"")
	rounds := flag.Int("rounds", 3, "rounds; the tables show medians")
	list := flag.Bool("list", false, "print the rows and peers, and exit")
	flag.DurationVar(&s.Time, "time", 2*time.Second, "length of one measurement under load")
	flag.IntVar(&s.Kills, "kills", 3, "leaders to kill in each round of the failover row")
	flag.StringVar(&s.Profile, "cpuprofile", "", "write a CPU profile of each row to files with this `prefix`")
	flag.Parse()
	switch {
	case flag.NArg() > 0:
		return fmt.Errorf("unexpected argument %q: select rows with -rows", flag.Arg(0))
	case *rounds < 1 || s.Kills < 1 || s.Time <= 0:
		return errors.New("-rounds, -kills and -time must be positive")
	case *list:
		printCatalog()
		return nil
	}
	p, err := newPlan(*rowNames, *peerNames)
	if err != nil {
		return err
	}
	if err := p.checkInstalled(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "peerbench")
	if err != nil {
		return err
	}
	results, err := measure(ctx, p, s, *rounds, dir)
	printTables(p, results)
	return errors.Join(err, os.RemoveAll(dir), runSuites(ctx, p.suites))
}

// measure runs the rounds. A system that fails does not stop the others.
func measure(ctx context.Context, p *plan, s settings, rounds int, dir string) (results []result, err error) {
	for round := 1; round <= rounds; round++ {
		for _, j := range p.jobs(round) {
			if ctx.Err() != nil {
				return results, context.Cause(ctx)
			}
			j.Settings, j.Dir = s, dir
			got, failed := runJobProcess(ctx, j)
			if results = append(results, got...); failed != nil {
				err = errors.Join(err, fmt.Errorf("%s, round %d: %w", j.Peer, round, failed))
			}
		}
	}
	return results, err
}

// runJobProcess returns the results that a job reported, also if it failed later.
func runJobProcess(ctx context.Context, j job) (results []result, err error) {
	cmd, err := childCommand(ctx, roleJob, j)
	if err != nil {
		return nil, err
	}
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	for line := range bytes.Lines(out) {
		// Some libraries log to standard output.
		if r := (result{}); json.Unmarshal(line, &r) == nil && r.Row != "" {
			results = append(results, r)
		}
	}
	return results, err
}
