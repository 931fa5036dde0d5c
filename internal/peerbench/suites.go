package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// suite is a comparison that is a Go benchmark elsewhere in the repository. It starts its own peers,
// runs once whatever -peers, -rounds and -time say, and prints in the format of go test.
type suite struct {
	name, title string
	needs       []program
	command     string // run in the repository root
	target      bool
}

var suites = []suite{
	{
		name: "floor", title: "Writes beside the least that a replicated write can cost", target: true,
		command: "go test ./node -run ^$ -bench ^Benchmark(Floor|Put)$/=(1|64|256)$ -benchtime 1s",
	},
	{
		name: "tasks", title: "Task queues beside asynq, River and JetStream, and pools within a process", needs: []program{redisServer, postgreSQL},
		command: "go -C workqueue/testdata/peers test -bench . -benchtime 1s",
	},
	{
		name: "shards", title: "Shards beside one etcd election for each",
		command: "go -C internal/peerbench test -run ^$ -bench Shards -benchtime 1x",
	},
	{
		name: "sagas", title: "Sagas beside DBOS", needs: []program{postgreSQL},
		command: ".ci/with-postgresql go -C workqueue/saga/testdata/peers test -bench . -benchtime 3s",
	},
	{
		name: "two-phase", title: "Transactions on two databases, with and without a coordinator", needs: []program{postgreSQL},
		command: ".ci/with-postgresql go -C consensus/lock/testdata/databases test -run ^$ -bench TwoPhase -benchtime 4s .",
	},
	{
		name: "byzantine", title: "Byzantine mode beside CometBFT's key-value example",
		command: "go -C consensus/bft/replica test ./internal/engine -tags stock -run ^$ -bench Writes|ViewChange -benchtime 30x",
	},
}

func runSuites(ctx context.Context, selected []suite) (err error) {
	if len(selected) == 0 || ctx.Err() != nil {
		return nil
	}
	root, err := command(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/clatter-go/clatter").Output()
	if err != nil {
		return fmt.Errorf("find the repository: %w: run this program in internal/peerbench", err)
	}
	for _, s := range selected {
		fmt.Printf("\n%s:\n\n", s.title)
		args := strings.Fields(s.command)
		cmd := exec.CommandContext(ctx, args[0], args[1:]...)
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that it stops its servers
		cmd.Dir, cmd.Stdout, cmd.Stderr = strings.TrimSpace(string(root)), os.Stdout, os.Stderr
		if failed := cmd.Run(); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", s.name, failed))
		}
	}
	return err
}
