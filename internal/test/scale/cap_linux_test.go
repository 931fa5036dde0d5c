//go:build !race

package scale

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/consensus/lock"
	"github.com/clatter-go/clatter/internal/test/kit/proc"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

var (
	capLimit  = flag.Int64("memory", 0, "memory_bytes in MiB for all cases of TestVotersUnderAMemoryCap; 0 runs one case at 64 with one voter")
	capNoStop = flag.Bool("no-limit", false, "leave memory_bytes unset, so that the cap kills the voters")
	capChild  = flag.String("capped-voter", "", "internal: cap, directory and addresses of a voter to run")
)

// goMemLimit and memoryCap are the rules of docs/limits.md.
func goMemLimit(limit int64) int64 { return limit*3/2 + 128<<20 }
func memoryCap(limit int64) int64  { return goMemLimit(limit)*5/4 + 64<<20 }

func cappedConfig(join []string) node.Config {
	return node.Config{Listen: "127.0.0.1:0", Join: join, Secret: "the secret of these benchmarks", Logger: slog.New(slog.DiscardHandler)}
}

// TestCappedVoter is the child process. It runs until its standard input is closed.
func TestCappedVoter(t *testing.T) {
	if *capChild == "" {
		return
	}
	args := strings.Split(*capChild, "\n")
	var limit uint64
	_, err := fmt.Sscan(args[0], &limit)
	require.NoError(t, err)
	// RLIMIT_DATA counts every writable private mapping, resident or not, so it is stricter than a cgroup.
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: limit, Max: limit}))
	cfg := cappedConfig(args[3:])
	cfg.Name, cfg.Dir, cfg.Listen, cfg.Expect = filepath.Base(args[1]), args[1], args[2], len(args[3:])
	n, err := node.Start(t.Context(), cfg)
	require.NoError(t, err)
	_, _ = io.Copy(io.Discard, os.Stdin)
	status, err := n.Status(t.Context())
	require.NoError(t, errors.Join(err, status.Err))
	proc, err := os.ReadFile("/proc/self/status")
	require.NoError(t, err)
	t.Logf("live heap %.0f MiB, %s", mib(liveHeap()), bytes.Join(regexp.MustCompile(`Vm(HWM|Data):.*`).FindAll(proc, -1), []byte(", ")))
	require.NoError(t, n.Close())
}

// startCapped starts voters in child processes and returns a client of theirs. ctx ends if one dies.
func startCapped(t *testing.T, n int, limit int64) (context.Context, *node.Node) {
	ctx, cancel := context.WithCancelCause(t.Context())
	addrs := freeAddrs(t)[:n]
	for i, addr := range addrs {
		args := append([]string{fmt.Sprint(memoryCap(limit)), filepath.Join(t.TempDir(), fmt.Sprint("n", i)), addr}, addrs...)
		// Each thread of a build with cgo maps a stack of this size, which RLIMIT_DATA would count in full.
		child := exec.Command("sh", "-c", `ulimit -s 512; exec "$@"`, "sh", os.Args[0], "-test.run=^TestCappedVoter$", "-test.v", "-capped-voter="+strings.Join(args, "\n"))
		child.Env = append(os.Environ(), fmt.Sprint("GOMEMLIMIT=", goMemLimit(limit)), "GOMAXPROCS=2")
		var out proc.Output
		child.Stdout, child.Stderr = &out, &out
		stdin, err := child.StdinPipe()
		require.NoError(t, err)
		p := proc.Start(t, child)
		exited := make(chan error, 1)
		go func() {
			<-p.Done()
			cancel(fmt.Errorf("voter %d has exited", i))
			exited <- p.Wait()
		}()
		t.Cleanup(func() {
			_ = stdin.Close()
			require.NoError(t, <-exited, "%.500s", &out)
			t.Logf("voter %d, cap %.0f MiB: %s", i, mib(memoryCap(limit)), regexp.MustCompile(`live heap.*`).FindString(out.String()))
		})
	}
	t.Cleanup(func() { cancel(nil) })
	cfg := cappedConfig(addrs)
	cfg.NonVoter, cfg.SessionTTL = true, time.Minute // on a busy machine, renewals wait behind the large values
	client, err := node.Start(ctx, cfg)
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	require.NoError(t, client.Ready(ctx))
	return ctx, client
}

func TestVotersUnderAMemoryCap(t *testing.T) {
	testsize.Large(t)
	type load struct {
		name           string
		bytes, perCall int
	}
	loads, n, limit, callers := []load{{"large_values", kv.MaxValue, 1}}, 1, int64(64<<20), 4
	if *capLimit > 0 {
		loads = append(loads, load{"small_values", 10, batch}, load{"small_tasks", 10, batch}, load{"large_tasks", 100_000, 1})
		n, limit, callers = voters, *capLimit<<20, 12
	}
	for _, l := range loads {
		t.Run(l.name, func(t *testing.T) {
			ctx, client := startCapped(t, n, limit)
			if !*capNoStop {
				require.NoError(t, client.Admin().SetLimit(ctx, node.LimitMemoryBytes, limit))
			}
			require.NoError(t, client.Admin().SetLimit(ctx, node.LimitKeys, 1<<40))
			store, value := client.KV(""), make([]byte, l.bytes)
			q, err := workqueue.Open[[]byte](client, "q", workqueue.Config{MaxReady: 1 << 30})
			require.NoError(t, err)
			first, err := q.Submit(ctx, nil)
			require.NoError(t, err)
			s, err := client.Session(ctx, time.Minute)
			require.NoError(t, err)
			held, err := client.Mutex("held").Lock(ctx, lock.WithSession(s))
			require.NoError(t, err)

			tasks := strings.HasSuffix(l.name, "tasks")
			add := func(call int) (err error) {
				if tasks {
					_, err = q.SubmitAll(ctx, func(yield func([]byte, []workqueue.TaskOption) bool) {
						for i := 0; i < l.perCall && yield(value, nil); i++ {
						}
					})
					return err
				}
				_, err = store.Txn(ctx, func(tx *kv.Tx) error {
					for i := range l.perCall {
						tx.Put(key(call*l.perCall+i), value)
					}
					return nil
				})
				return err
			}
			var calls atomic.Int64
			refusal := each(1<<30, callers, func(call int) error { calls.Add(1); return add(call) })
			require.ErrorIs(t, refusal, map[bool]error{false: consensus.ErrOverloaded, true: workqueue.ErrFull}[tasks])
			require.ErrorContains(t, refusal, `limit "memory_bytes"`)
			used := usage(ctx, t, client, node.LimitMemoryBytes)
			require.LessOrEqual(t, used, limit)
			t.Logf("%d records count as %.0f MiB: %v", int(calls.Load())*l.perCall, mib(used), refusal)

			// As much again: refused, or overwrites. It causes snapshots of the full state.
			require.NoError(t, each(int(calls.Load()), callers, func(call int) error {
				if err := add(call); err != nil && !strings.Contains(err.Error(), "memory_bytes") {
					return err
				}
				return nil
			}))
			require.NoError(t, held.Unlock(ctx))
			_, err = client.Mutex("new").Lock(ctx, lock.WithSession(s))
			require.NoError(t, err)
			working, stop := context.WithCancel(ctx)
			stopped := make(chan struct{})
			go func() {
				defer close(stopped)
				_ = q.Handle(working, func(context.Context, *workqueue.Task[[]byte]) error { return nil }, workqueue.Workers{})
			}()
			defer func() { stop(); <-stopped }()
			_, err = q.Wait(ctx, first)
			require.NoError(t, err)
			_, err = store.Txn(ctx, func(tx *kv.Tx) error {
				for i := range min(2*l.perCall, 128) {
					tx.Delete(key(i))
				}
				return nil
			})
			require.NoError(t, err)
			for err = add(1 << 20); tasks && errors.Is(err, workqueue.ErrFull); err = add(1 << 20) {
				time.Sleep(10 * time.Millisecond)
			}
			require.NoError(t, err, "nothing fits after some was freed")
		})
	}
}
