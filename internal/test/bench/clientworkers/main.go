// Clientworkers measures how many empty tasks the Python and Node.js clients handle in a second. It runs on
// Linux, and needs python3 and node. From the repository root:
//
//	go build -o clatter ./node/cmd/clatter
//	go -C internal/test/bench run ./clientworkers "$PWD/clatter,$PWD/examples/clients"
//
// Each argument is a set-up: the clatter command and a directory of clients, which may be of different releases.
// Several set-ups take turns, in an order that each round reverses, and ratios compare with the first one in
// the same round.
//
// In every round a set-up gets three new agents on loopback, with data under TMPDIR, which must be on a real
// disk. The tasks have 100 bytes and are submitted beforehand. The workers share one process, and call a follower.
// A run fails unless every task is done after one attempt.
package main

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

//go:embed worker.py worker.mjs
var scripts embed.FS

var (
	rounds = flag.Int("rounds", 3, "rounds")
	tasks  = flag.Int("tasks", 1000, "tasks of a lone worker; several workers get three times as many")
	port   = flag.Int("port", 29100, "the first of nine loopback ports")
)

// row is a line of the table.
type row struct {
	language, interpreter, extension string
	workers                          int
}

var rows = []row{
	{"Python", "python3", ".py", 1}, {"Python", "python3", ".py", 16},
	{"Node.js", "node", ".mjs", 1}, {"Node.js", "node", ".mjs", 16},
}

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "clientworkers:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, setUps []string) error {
	if len(setUps) == 0 || *rounds < 1 || *tasks < 6 {
		return errors.New("give at least one COMMAND,CLIENTS, one round and six tasks")
	}

	rates := make([][][]float64, len(setUps)) // by set-up, round and row
	for round := range *rounds {
		for turn := range setUps {
			i := turn
			if round%2 == 1 {
				i = len(setUps) - 1 - turn
			}
			measured, err := measureSetUp(ctx, setUps[i])
			if err != nil {
				return fmt.Errorf("%s: %w", setUps[i], err)
			}
			fmt.Fprintf(os.Stderr, "round %d, %s: %.0f\n", round+1, setUps[i], measured)
			rates[i] = append(rates[i], measured)
		}
	}

	printTable(setUps, rates)
	return nil
}

// printTable prints medians, and the range of each ratio.
func printTable(setUps []string, rates [][][]float64) {
	fmt.Printf("| Workers | %s |\n|---|%s\n", strings.Join(setUps, " | "), strings.Repeat("---|", len(setUps)))
	for k, r := range rows {
		fmt.Printf("| %s, %d |", r.language, r.workers)
		for i := range setUps {
			var own, ratios []float64
			for round, measured := range rates[i] {
				own, ratios = append(own, measured[k]), append(ratios, measured[k]/rates[0][round][k])
			}
			fmt.Printf(" %.0f/s", median(own))
			if i > 0 {
				fmt.Printf(", %.2f× (%.2f–%.2f)", median(ratios), slices.Min(ratios), slices.Max(ratios))
			}
			fmt.Print(" |")
		}
		fmt.Println()
	}
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// measureSetUp returns the rate of each row.
func measureSetUp(ctx context.Context, setUp string) (rates []float64, err error) {
	program, clients, ok := strings.Cut(setUp, ",")
	if !ok {
		return nil, errors.New("a set-up is COMMAND,CLIENTS")
	}
	dir, err := os.MkdirTemp("", "clientworkers")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	url, stop, err := startAgents(ctx, program, dir)
	defer stop()
	if err != nil {
		return nil, err
	}

	for i, r := range rows {
		script, err := r.install(clients, dir)
		if err != nil {
			return nil, err
		}
		rate, err := r.measure(ctx, script, url, fmt.Sprint("row", i))
		if err != nil {
			return nil, fmt.Errorf("%s, %d workers: %w", r.language, r.workers, err)
		}
		rates = append(rates, rate)
	}
	return rates, nil
}

// install writes the worker's script and its client to dir, and returns the path of the script.
func (r row) install(clients, dir string) (string, error) {
	script, client := "worker"+r.extension, "clatter"+r.extension
	code, scriptErr := scripts.ReadFile(script)
	library, clientErr := os.ReadFile(filepath.Join(clients, client))
	if err := errors.Join(scriptErr, clientErr); err != nil {
		return "", err
	}

	path := filepath.Join(dir, script)
	return path, errors.Join(os.WriteFile(path, code, 0o600), os.WriteFile(filepath.Join(dir, client), library, 0o600))
}

func (r row) measure(ctx context.Context, script, url, queue string) (float64, error) {
	ids := make([]string, *tasks*min(r.workers, 3))
	err := forEach(len(ids), func(i int) error {
		answer, err := call(ctx, url, "SubmitTask", map[string]string{"queue": queue, "payload": strings.Repeat("x", 98)})
		ids[i] = answer.ID
		return err
	})
	if err != nil {
		return 0, err
	}

	out, err := command(ctx, r.interpreter, script, url, queue, strconv.Itoa(r.workers), strconv.Itoa(len(ids))).Output()
	if err != nil {
		return 0, err
	}

	err = forEach(len(ids), func(i int) error {
		answer, err := call(ctx, url, "WaitTask", map[string]string{"queue": queue, "id": ids[i], "waitMs": "5000"})
		if err == nil && (answer.State != "done" || answer.Attempts != 1) {
			return fmt.Errorf("task %s is %s after %d attempts", ids[i], answer.State, answer.Attempts)
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(string(bytes.TrimSpace(out)), 64)
}
