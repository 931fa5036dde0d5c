// Command agent is one node of the upgrade tests. It is built against the checkout, and against each
// release with a tag such as "release1". It reads one command per line from standard input and
// answers each with one line: "ok" and a JSON value, or "error" and a text. At the end of its
// input it leaves the cluster.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/node"
)

// patience bounds each call. It is generous because the machine may be busy.
const patience = time.Minute

// snapshotEvery is the number of log entries between snapshots.
const snapshotEvery = 200

func main() {
	if err := run(); err != nil {
		fmt.Println("error", err)
		os.Exit(1)
	}
}

func run() error {
	cfg := node.Config{Logger: slog.New(slog.NewTextHandler(os.Stderr, nil))}
	flag.StringVar(&cfg.Name, "name", "", "node name")
	flag.StringVar(&cfg.Dir, "dir", "", "data directory")
	flag.StringVar(&cfg.Listen, "listen", "", "loopback address")
	flag.IntVar(&cfg.Expect, "expect", 0, "nodes that bootstrap the cluster")
	flag.IntVar(&cfg.Standbys, "standbys", 0, "Config.Standbys")
	backupDir := flag.String("backup-dir", "", "backup store; ignored by the first two releases")
	join := flag.String("join", "", "seeds, separated by spaces")
	wait := flag.Duration("finalize-after", -1, "Config.FinalizeAfter; ignored by the first release")
	crashAt := flag.String("crash-at", "", "step of a finalization at which the process kills itself")
	recoverTo := flag.String("recover-to", "", "write a backup of the directory to this file, and exit")
	flag.Parse()
	if *recoverTo != "" {
		var backup bytes.Buffer
		if _, err := node.Recover(context.Background(), cfg.Dir, &backup); err != nil {
			return err
		}
		return os.WriteFile(*recoverTo, backup.Bytes(), 0o600)
	}
	cfg.Join = strings.Fields(*join)
	setFinalizeAfter(&cfg, *wait)
	setBackupDir(&cfg, *backupDir)
	env := seam.Env{Retain: seam.Retention{Entries: snapshotEvery, Snapshot: 1 << 20, Trail: 16 << 10, Keep: 1 << 20}}
	if *crashAt != "" {
		env.FS = newCrashingFS(*crashAt)
	}
	n, err := node.Start(seam.With(context.Background(), env), cfg)
	if err != nil {
		return err
	}
	if *crashAt == afterApply {
		go crashOnceFinalized(n)
	}
	fmt.Println("ok null")

	a := &agent{node: n}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		command, arg, _ := strings.Cut(in.Text(), " ")
		if answer, err := a.answer(command, arg); err != nil {
			fmt.Println("error", strings.ReplaceAll(err.Error(), "\n", " "))
		} else {
			fmt.Println("ok", answer)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return n.Leave(ctx)
}

type agent struct {
	node *node.Node
	load *load
}

// answer runs one command and returns its result as JSON.
func (a *agent) answer(command, arg string) (string, error) {
	limit := patience
	if d, err := time.ParseDuration(arg); err == nil {
		limit = d
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	n := a.node
	switch command {
	case "ready":
		return "null", n.Ready(ctx)
	case "status":
		return status(ctx, n)
	case "lead":
		return "null", n.Admin().Transfer(ctx, n.Name())
	case "finalize":
		return "null", finalize(ctx, n)
	case "add":
		return number(n.Counter(arg).Add(ctx, 1))
	case "count":
		return number(n.Counter(arg).Get(ctx))
	case "pad": // writes enough entries for a snapshot
		for range snapshotEvery + 1 {
			if _, err := n.Counter("pad").Add(ctx, 1); err != nil {
				return "", err
			}
		}
		return "null", nil
	case "bulk":
		return "null", writeBulk(ctx, n)
	case "saga":
		return sagaCommand(ctx, n, arg)
	case "fill":
		return "null", fill(ctx, n)
	case "backup":
		var backup bytes.Buffer
		if err := n.Admin().Snapshot(ctx, &backup); err != nil {
			return "", err
		}
		return "null", os.WriteFile(arg, backup.Bytes(), 0o600)
	case "restore":
		backup, err := os.ReadFile(arg)
		if err != nil {
			return "", err
		}
		return "null", n.Admin().Restore(ctx, bytes.NewReader(backup))
	case "load":
		a.load = startLoad(n)
		return "null", nil
	case "rest":
		return number(a.load.stop())
	}
	return backlogCommand(ctx, n, command, arg)
}

// writeBulk adds 1 MiB to the log and nothing to the state. Unlike a number of entries, a long log
// causes a snapshot however recent the last one is.
func writeBulk(ctx context.Context, n *node.Node) error {
	store, value := n.KV("bulk/"), make([]byte, 64<<10)
	for range 16 {
		if _, err := store.Put(ctx, "key", value); err != nil {
			return err
		}
	}
	return errorOf(store.Delete(ctx, "key"))
}

func number(n int64, err error) (string, error) { return strconv.FormatInt(n, 10), err }

func status(ctx context.Context, n *node.Node) (string, error) {
	s, err := n.Status(ctx)
	if err != nil {
		return "", err
	}
	if s.Err != nil {
		return "", s.Err
	}
	b, err := json.Marshal(s)
	return string(b), err
}
