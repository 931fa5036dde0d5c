package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// root is the repository, seen from this program's directory.
const root = "../../.."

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
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	if role := os.Getenv(roleVariable); role != "" {
		return runChild(ctx, role)
	}

	var s settings
	rowNames := flag.String("rows", "page",
		"rows or groups of rows, separated by commas; "+
			"\"page\" is those of docs/reference/benchmarks.md, \"readme\" those of the README, and \"all\" every row")
	peerNames := flag.String("peers", "all", "systems to measure beside clatter, separated by commas, or \"none\"")
	rounds := flag.Int("rounds", 5, "rounds, of which the tables show medians; 0 only compiles")
	binaries := flag.String("binaries", "", "keep the suites' binaries in this `directory`, so that a later run need not link them")
	list := flag.Bool("list", false, "print the rows and peers, and exit")
	publishing := flag.Bool("publish", false,
		"save the results in "+resultsFile+", or those of -rows memory in "+memoryFile+
			", and rewrite the pages and the chart")
	resume := flag.Bool("resume", false, "with -publish: keep the saved results, and measure only what failed or is missing")
	redraw := flag.Bool("redraw", false, "rewrite the pages and the chart from the saved results, and exit")
	flag.DurationVar(&s.Time, "time", 2500*time.Millisecond,
		"length of one measurement under load; "+
			"\"page\" gives two fifths of it to the rows outside the README and the chart")
	flag.IntVar(&s.Kills, "kills", 1, "leaders to kill in each round of the failover row")
	flag.StringVar(&s.Profile, "cpuprofile", "", "write a CPU profile of each row to files with this `prefix`")
	flag.Parse()

	switch {
	case flag.NArg() > 0:
		return fmt.Errorf("unexpected argument %q: select rows with -rows", flag.Arg(0))
	case *rounds < 0 || (*rounds == 0 && *publishing) || s.Kills < 1 || s.Time <= 0:
		return errors.New("-rounds, -kills and -time must be positive")
	case *resume && !*publishing:
		return errors.New("-resume needs -publish")
	case *list:
		printCatalog()
		return nil
	case *redraw:
		return errors.Join(republish(resultsFile), republish(memoryFile))
	}

	// The processes that use these paths have other working directories.
	for _, path := range []*string{binaries, &s.Profile} {
		if *path != "" && !filepath.IsAbs(*path) {
			dir, err := os.Getwd()
			if err != nil {
				return err
			}
			*path = dir + "/" + *path
		}
	}

	p, err := newPlan(*rowNames, *peerNames)
	if err != nil {
		return err
	}
	if err := p.checkInstalled(); err != nil {
		return err
	}

	rec, save := new(record), func() error { return nil }
	if *publishing {
		if rec, err = openRecord(ctx, p.file(), s, *resume); err != nil {
			return err
		}
		if _, err := render(root, rec); err != nil { // before the time is spent
			return err
		}
		save = func() error { return errors.Join(rec.save(), publish(root, rec)) }
	}

	err = measure(ctx, p, s, *rounds, *binaries, rec, save)
	for _, table := range []string{rec.peerTable(p.rows, p.peers), rec.suiteTable(p.rows), rec.ownTable(p.rows), rec.memoryTable(p.rows)} {
		if table != "" {
			fmt.Print("\n", table)
		}
	}
	return err
}

// maxFailures is how often a peer may fail before the run leaves it out, because each failure can take long.
const maxFailures = 3

// measure adds to rec what it lacks, and calls save after each job. A row that fails does not stop the others.
func measure(ctx context.Context, p *plan, s settings, rounds int, binaries string, rec *record, save func() error) (err error) {
	dir, err := os.MkdirTemp("", "peerbench")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	began := time.Now()
	binaries = cmp.Or(binaries, dir)
	err = buildSuites(ctx, p.rows, binaries)

	failures := map[string]int{}
	for _, j := range p.jobs(rounds) {
		j.Settings, j.Dir, j.Suites, j.Brief = s, dir, binaries, p.brief
		j.Rows = slices.DeleteFunc(j.Rows, func(row string) bool { return rec.succeeded(row, j.Peer, j.Round) })

		for len(j.Rows) > 0 && (j.Peer == ours || failures[j.Peer] < maxFailures) {
			outcomes, failed := runJobProcess(ctx, j)
			if ctx.Err() != nil {
				return errors.Join(err, context.Cause(ctx))
			}

			for _, o := range outcomes {
				rec.add(o)
			}
			if failed != nil {
				failures[j.Peer]++
				err = errors.Join(err, fmt.Errorf("%s, %s, round %d: %w", j.Peer, outcomes[len(outcomes)-1].Row, j.Round, failed))
			}

			j.Rows = j.Rows[len(outcomes):] // the rows after a failure get a new process
			err = errors.Join(err, save())
			fmt.Fprintf(os.Stderr, "%v elapsed\n", time.Since(began).Round(time.Second))
		}
	}
	return err
}

// runJobProcess returns the outcomes of the job's rows, up to the first that failed. There is at least one.
func runJobProcess(ctx context.Context, j job) (outcomes []outcome, err error) {
	// The job has its own timeout. This ends a system that ignores its context.
	limit := time.Minute + j.Settings.timeout(len(j.Rows))
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	syscall.Sync() // or the job would wait for what earlier ones have written
	var out []byte
	cmd, err := childCommand(ctx, roleJob, j)
	if err == nil {
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that it stops its servers
		cmd.Stderr, cmd.WaitDelay = os.Stderr, 4*time.Second
		out, err = cmd.Output()
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("stopped after %v without a result; check that nothing else uses the processors: %w", limit, err)
	}
	for line := range bytes.Lines(out) {
		// Some libraries log to standard output.
		if o := (outcome{}); json.Unmarshal(line, &o) == nil && o.Row != "" {
			outcomes = append(outcomes, o)
		}
	}
	if n := len(outcomes); n < len(j.Rows) && (n == 0 || !outcomes[n-1].Failed) { // the process crashed
		outcomes = append(outcomes, outcome{Row: j.Rows[n], Peer: j.Peer, Round: j.Round, Failed: true})
	}
	return outcomes, err
}
