package scale

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
)

var (
	stateMB       = flag.Int("state", 100, "MB of values in BenchmarkPeakMemory")
	disklessChild = flag.String("diskless-voter", "", "internal: store, address and peers of a voter to run")
)

func disklessConfig(addrs []string) node.Config {
	return node.Config{Listen: "127.0.0.1:0", Join: addrs, Secret: "the secret of these benchmarks", Logger: slog.New(slog.DiscardHandler)}
}

// TestDisklessVoter is the child process of BenchmarkPeakMemory. It runs until its standard input is closed.
func TestDisklessVoter(t *testing.T) {
	if *disklessChild == "" {
		return
	}
	args := strings.Split(*disklessChild, "\n")
	cfg := disklessConfig(args[2:])
	cfg.Name, cfg.Listen, cfg.Expect = fmt.Sprint("n", os.Getpid()), args[1], voters
	cfg.Backups = node.BackupConfig{Store: backup.Dir(args[0]), Interval: 5 * time.Second, Keep: backup.Retention{Last: 2}}
	cfg.Logger = slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: slog.LevelDebug}))
	n, err := node.Start(t.Context(), cfg)
	require.NoError(t, err)
	if n.Ready(t.Context()) == nil {
		cfg.Logger.Info("the node is ready")
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	require.NoError(t, n.Close())
}

// disklessFleet is three voters in processes of their own, with default settings of the garbage collector.
type disklessFleet struct {
	b           *testing.B
	store, logs string
	addrs       []string
	children    [voters]*proc.Process
}

func (f *disklessFleet) start(which ...int) {
	for _, i := range which {
		log, err := os.Create(f.logFile(i))
		require.NoError(f.b, err)
		args := append([]string{f.store, f.addrs[i]}, f.addrs...)
		child := exec.Command(os.Args[0], "-test.run=^TestDisklessVoter$", "-diskless-voter="+strings.Join(args, "\n"))
		child.Env = append(os.Environ(), "GOGC=100", "GOMEMLIMIT=off")
		child.Stdout, child.Stderr = log, log
		_, err = child.StdinPipe() // closed when this process ends
		require.NoError(f.b, err)
		f.children[i], err = proc.Launch(child)
		require.NoError(f.b, err)
		require.NoError(f.b, log.Close())
	}
	for _, i := range which {
		f.await("the node is ready", func() bool { return strings.Contains(f.log(i), "the node is ready") })
	}
}

func (f *disklessFleet) kill(which ...int) {
	for _, i := range which {
		if child := f.children[i]; child != nil {
			child.Kill()
			f.children[i] = nil
		}
	}
}

func (f *disklessFleet) logFile(i int) string { return filepath.Join(f.logs, strconv.Itoa(i)) }

func (f *disklessFleet) log(i int) string {
	text, _ := os.ReadFile(f.logFile(i))
	return string(text)
}

func (f *disklessFleet) await(what string, done func() bool) {
	for began := time.Now(); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > 10*time.Minute {
			f.b.Fatalf("waited in vain for %q:\n%s\n%s\n%s", what, f.log(0), f.log(1), f.log(2))
		}
	}
}

// awaitBackups waits until one node has saved two further backups, of which the second has begun after the call.
// Those of different nodes may overlap.
func (f *disklessFleet) awaitBackups() {
	saved := func(i int) int { return strings.Count(f.log(i), "a backup was saved") }
	before := [voters]int{saved(0), saved(1), saved(2)}
	f.await("a backup", func() bool { return max(saved(0)-before[0], saved(1)-before[1], saved(2)-before[2]) >= 2 })
}

// requireKeys checks a sample of the keys that putRandom has written, including the last.
func (f *disklessFleet) requireKeys(keys, size int) {
	f.withClient(func(ctx context.Context, client *node.Node) {
		for i := keys - 1; i >= 0; i -= max(keys/100, 1) {
			entry, err := client.KV("").Get(ctx, key(i))
			require.NoError(f.b, err, "%s\n%s\n%s", f.log(0), f.log(1), f.log(2))
			require.Len(f.b, entry.Value, size)
		}
	})
}

// report records the highest resident memory that any of the processes has had in its life.
func (f *disklessFleet) report(phase string) {
	var peak float64
	for _, child := range f.children {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", child.Cmd.Process.Pid))
		require.NoError(f.b, err)
		kib, err := strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]), 64)
		require.NoError(f.b, err)
		peak = max(peak, kib/1024)
	}
	f.b.ReportMetric(peak, phase+"-MiB")
}

// withClient runs fn with a node that does not vote.
func (f *disklessFleet) withClient(fn func(ctx context.Context, client *node.Node)) {
	ctx, cancel := context.WithTimeout(f.b.Context(), 5*time.Minute)
	defer cancel()
	cfg := disklessConfig(f.addrs)
	cfg.NonVoter = true
	client, err := node.Start(ctx, cfg)
	require.NoError(f.b, err)
	require.NoError(f.b, client.Ready(ctx))
	fn(ctx, client)
	require.NoError(f.b, client.Leave(ctx))
}

// putRandom writes values that do not compress.
func putRandom(ctx context.Context, client *node.Node, keys, size int) error {
	perCall := min(max(200_000/size, 1), batch)
	return each((keys+perCall-1)/perCall, 4, func(call int) error {
		_, err := client.KV("").Txn(ctx, func(tx *kv.Tx) error {
			for i := call * perCall; i < min(keys, (call+1)*perCall); i++ {
				value := make([]byte, size)
				_, _ = rand.Read(value) // never fails
				tx.Put(key(i), value)
			}
			return nil
		})
		return err
	})
}

// BenchmarkPeakMemory takes a cluster without data directories through a backup, a restore at bootstrap, and
// two lost majorities: one that a survivor has the newest state for, and one that the store has.
func BenchmarkPeakMemory(b *testing.B) {
	for _, size := range []int{1000, 100_000} {
		b.Run(fmt.Sprint("value=", size), func(b *testing.B) {
			keys := *stateMB * 1_000_000 / size
			f := &disklessFleet{b: b, store: b.TempDir(), logs: b.TempDir(), addrs: freeAddrs(b)}
			defer f.kill(0, 1, 2)
			f.start(0, 1, 2)
			f.withClient(func(ctx context.Context, client *node.Node) { require.NoError(b, putRandom(ctx, client, keys, size)) })
			f.awaitBackups()
			f.report("backup")
			f.requireKeys(keys, size)

			f.kill(0, 1, 2)
			f.start(0, 1, 2)
			f.awaitBackups() // the first is also decoded
			f.report("restore")
			f.requireKeys(keys, size)

			f.kill(1, 2)
			f.start(1, 2)
			f.awaitBackups()
			require.Contains(b, f.log(0), `from="the replica of this node"`)
			f.report("survivor")
			f.requireKeys(keys, size)

			f.withClient(func(ctx context.Context, client *node.Node) {
				require.NoError(b, f.children[1].Cmd.Process.Signal(syscall.SIGSTOP))
				require.NoError(b, putRandom(ctx, client, keys/20, size))
			})
			f.awaitBackups()
			f.kill(0, 2)
			require.NoError(b, f.children[1].Cmd.Process.Signal(syscall.SIGCONT))
			f.start(0, 2)
			f.awaitBackups()
			require.Regexp(b, `from=\S+\.backup`, f.log(0)+f.log(1)+f.log(2))
			f.report("store")
			f.requireKeys(keys, size)
		})
	}
}
