package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// suite is a row that Go benchmarks measure. They start their own peers, and ignore -peers and -time.
type suite struct {
	dir     string // of the package, from the repository root
	tags    string
	wrapper string // a script that provides servers
	args    string // of the test binary
	needs   []program
	figures []figure
}

// figure says which metric of which benchmark gives a result. Only these benchmarks run.
type figure struct{ part, peer, benchmark, metric, unit string }

func (s *suite) binary(dir string) string {
	return filepath.Join(dir, strings.ReplaceAll(s.dir, "/", "-")+".test")
}

// buildSuites compiles the rows' test binaries into dir.
func buildSuites(ctx context.Context, rows []row, dir string) (err error) {
	built := map[string]bool{}
	for _, r := range rows {
		if s := r.suite; s != nil && !built[s.dir] {
			built[s.dir] = true
			cmd := command(ctx, "go", "-C", filepath.Join(root, s.dir), "test", "-c", "-tags", s.tags, "-o", s.binary(dir))
			cmd.Stderr = os.Stderr
			if failed := cmd.Run(); failed != nil {
				err = errors.Join(err, fmt.Errorf("compile %s: %w", s.dir, failed))
			}
		}
	}
	return err
}

func (s *suite) run(ctx context.Context, b *bench) error {
	var patterns []string
	for _, f := range s.figures {
		patterns = append(patterns, "^Benchmark"+strings.ReplaceAll(regexp.QuoteMeta(f.benchmark), "/", "$/^")+"$")
	}

	args := slices.Concat(
		strings.Fields(s.wrapper),
		[]string{s.binary(b.Suites), "-test.run=^$", "-test.bench=" + strings.Join(patterns, "|")},
		strings.Fields(s.args),
	)
	cmd := command(ctx, args[0], args[1:]...)
	// A wrapper stops its servers when its process group is interrupted.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGINT}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	if !slices.Contains(s.needs, postgreSQL) { // which may run as another user
		cmd.Env = append(os.Environ(), "TMPDIR="+b.Dir) // removed also after an interrupt
	}

	var logs bytes.Buffer
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = root, &logs, 10*time.Second
	out, err := cmd.Output()
	for _, f := range s.figures {
		value, missing := f.find(string(out))
		if missing == nil {
			missing = b.reportFor(f.peer, f.part, value, f.unit, "")
		}
		err = errors.Join(err, missing)
	}

	if err != nil {
		return fmt.Errorf("%w\n%s%s", err, out, &logs)
	}
	return nil
}

// find returns the figure's value from the output of go test.
func (f figure) find(out string) (float64, error) {
	line := regexp.MustCompile(`(?m)^Benchmark` + regexp.QuoteMeta(f.benchmark) + `(?:-\d+)?[ \t].*[ \t](\S+) ` + regexp.QuoteMeta(f.metric) + `(?:\s|$)`)
	m := line.FindStringSubmatch(out)
	if m == nil {
		return 0, fmt.Errorf("benchmark %s reported no %s", f.benchmark, f.metric)
	}
	return strconv.ParseFloat(m[1], 64)
}
