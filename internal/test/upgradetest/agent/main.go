//go:build upgrade

// Command agent is one node of the upgrade tests. It is built against the checkout, and against each
// release with a tag such as "release1". It runs the commands on its standard input, and
// leaves the cluster when that ends.
package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/seam"
	"github.com/clatter-go/clatter/node"
)

// snapshotEvery is the number of log entries between snapshots.
const snapshotEvery = 200

func main() { exitOnError(run()) }

func run() error {
	cfg := node.Config{Logger: slog.New(slog.NewTextHandler(os.Stderr, nil))}
	flag.StringVar(&cfg.Name, "name", "", "node name")
	flag.StringVar(&cfg.Dir, "dir", "", "data directory")
	flag.StringVar(&cfg.Listen, "listen", "", "loopback address")
	flag.IntVar(&cfg.Expect, "expect", 0, "nodes that bootstrap the cluster")
	flag.StringVar(&cfg.SecretFile, "secret-file", "", "Config.SecretFile")
	flag.IntVar(&cfg.Voters, "voters", 0, "Config.Voters")
	flag.IntVar(&cfg.Standbys, "standbys", 0, "Config.Standbys")
	backupDir := flag.String("backup-dir", "", "backup store; ignored by build levels 1 and 2")
	backupKey := flag.String("backup-key-file", "", "key that encrypts the backup store")
	rare := flag.Bool("rare-snapshots", false, "take a snapshot only after 8 MiB of log")
	join := flag.String("join", "", "seeds, separated by spaces")
	wait := flag.Duration("finalize-after", -1, "Config.FinalizeAfter; ignored by build level 1")
	crashAt := flag.String("crash-at", "", "step of a finalization at which the process kills itself")
	recoverTo := flag.String("recover-to", "", "write a backup of the directory to this file, print its term and index, and exit")
	flag.Parse()

	if *recoverTo != "" {
		var backup bytes.Buffer
		r, err := node.Recover(context.Background(), cfg.Dir, &backup)
		if err != nil {
			return err
		}
		fmt.Println(r.Term, r.Index)
		return os.WriteFile(*recoverTo, backup.Bytes(), 0o600)
	}

	cfg.Join = strings.Fields(*join)
	setFinalizeAfter(&cfg, *wait)
	setBackupStore(&cfg, *backupDir, *backupKey)
	env := seam.Env{Retain: seam.Retention{Entries: snapshotEvery, Snapshot: 1 << 20, Trail: 16 << 10, Keep: 1 << 20}}
	if *rare {
		env.Retain.Entries, env.Retain.Snapshot, env.Retain.Keep = 1<<30, 8<<20, 8<<20
	}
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

	a := &agent{node: n, config: cfg}
	serve(a.answer)
	if a.load != nil {
		a.load.stop()
	}

	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return n.Leave(ctx)
}

type agent struct {
	node   *node.Node
	config node.Config
	load   *load
}

// answer runs one command and returns its result as JSON.
func (a *agent) answer(ctx context.Context, command string, args []string) (string, error) {
	n, arg := a.node, args[0]
	switch command {
	case "ready":
		return "null", n.Ready(ctx)

	case "status":
		return status(ctx, n)

	case "close":
		return "null", n.Close()

	case "lead":
		eventually("the leadership", func() bool {
			return n.Admin().Promote(ctx, n.Name()) == nil && n.Admin().Transfer(ctx, n.Name()) == nil
		})
		return "null", nil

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
		writeBulk(ctx, n)
		return "null", nil

	case "mail":
		return mailCommand(ctx, n, arg)

	case "fill": // MANIFEST LEVEL [large]
		a.fill(ctx, arg, must(strconv.Atoi(args[1])), args)
		return "null", nil

	case "verify": // MANIFEST [restored] [succeeded] [busy]
		a.verify(ctx, arg, args)
		return "null", nil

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

	case "load": // JOURNAL PAUSE [values]
		a.load = newLoad(n, arg)
		if slices.Contains(args, "values") {
			addValues(a.load)
		}
		a.load.start(must(time.ParseDuration(args[1])))
		return "null", nil

	case "stop-load":
		a.load.stop()
		return number(a.load.added.Load(), nil)

	case "audit": // JOURNAL [restored]
		if a.load == nil {
			a.load = newLoad(n, arg)
		}
		a.load.audit(ctx, slices.Contains(args, "restored"))
		return "null", nil

	case "record-hashes": // FILE BUILD
		go recordHashes(n, openForAppend(arg), args[1])
		return "null", nil

	case "serve-http":
		return marshal(httptest.NewServer(n.Handler()).URL)

	case "reports":
		return populatedReports()

	case "schema":
		return marshal(schema())

	case "settings":
		return marshal(describeSettings())
	}

	return backlogCommand(ctx, n, command, arg)
}

// writeBulk adds 1 MiB to the log and nothing to the state. Unlike a number of entries, a long log
// causes a snapshot however recent the last one is.
func writeBulk(ctx context.Context, n *node.Node) {
	value := slices.Repeat([]byte{1}, 64<<10) // the log masks zeros, and golden files would not compress
	for range 16 {
		expectError("a put at a wrong revision", errorOf(n.KV("").Put(ctx, "bulk", value, kv.IfRev(1))), kv.ErrConflict)
	}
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
	return marshal(s)
}
